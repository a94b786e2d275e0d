# Rights for the certificates of `distgear certs --node admin,app`. See docs/security.md.
admin:
  may: operate
  certificate: admin
app:
  may: join
  certificate: app
  nodes: app-*
