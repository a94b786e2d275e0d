roots: main.clients, main.main.sealer, main.register.service
active: one
