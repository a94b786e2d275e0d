roots: main.main.srv
active: one
shared: main.server.members, main.server.queue
