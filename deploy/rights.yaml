# Rights for the certificates of `distgear certs --hub HOSTS --node admin,app`. See docs/operating/security.md.
hubs: # they admit each other by this if they have no token
  may: hub
  certificate: hub
admin:
  may: operate
  certificate: admin
prometheus: # with `--node prometheus`. Hubs of 0.3.0 do not know this right
  may: metrics
  certificate: prometheus
backup: # with `--node backup`
  may: backup
  certificate: backup
app:
  may: join
  certificate: app
  nodes: app-*

# For programs on standing workers, with `--node worker,home`.
worker:
  may: join
  certificate: worker
home: # it can run any program on the workers
  may: upload
  certificate: home

# For copies of a server, with `--node shop,wall`.
shop:
  may: join
  certificate: shop
wall:
  may: join
  certificate: wall
