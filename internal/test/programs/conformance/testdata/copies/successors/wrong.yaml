roots: main.main.srv
shared: main.server.hooks
inherit: timer leave in main.server.begin
