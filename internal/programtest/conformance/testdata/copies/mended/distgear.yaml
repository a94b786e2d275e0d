roots: main.shop
shared: main.store.orders
shutdown: own
accept: stored-setting, private-state
