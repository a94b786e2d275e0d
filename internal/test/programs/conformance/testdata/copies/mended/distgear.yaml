roots: main.shop
shared: main.store.orders
statistics: main.store.visits
shutdown: own
accept: stored-setting, private-state
