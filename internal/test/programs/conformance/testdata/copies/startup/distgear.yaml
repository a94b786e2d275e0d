roots: main.newServer
own: main.server.name
shared: main.server.queue
join: main.ready
