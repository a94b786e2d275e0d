roots: main.main.srv, main.limit
settings: main.server.banner, main.server.config, main.server.admins, main.server.ports, main.server.token, main.limit, main.theme, main.aliases
join: after main.server.load
