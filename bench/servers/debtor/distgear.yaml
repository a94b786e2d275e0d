# What `distgear init` chooses. ../debts.go changes the first key, and cuts off the last.
active: all
shutdown: own
roots: main.main.s
inherit:
  - defer leave in main.server.listen
  - defer leave in main.server.visit
  - timer expire in main.server.issue
  - timer expire in main.server.issueRevocable
