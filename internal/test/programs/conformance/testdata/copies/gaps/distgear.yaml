roots: main.main.srv
shared: main.server.members, main.server.queue
