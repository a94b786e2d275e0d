# Rights for the certificates of `distgear certs --hub HOSTS --node admin,app`. See docs/security.md.
hubs: # they admit each other by this if they have no token
  may: hub
  certificate: hub
admin:
  may: operate
  certificate: admin
app:
  may: join
  certificate: app
  nodes: app-*
