roots: main.main.srv
inherit: timer leave in main.server.begin
