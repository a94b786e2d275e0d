roots: main.main.srv
shared: main.server.jobs
