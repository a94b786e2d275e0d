roots: main.srv
shared: main.server.orders
shutdown: own
