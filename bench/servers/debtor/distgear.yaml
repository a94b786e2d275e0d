# The settings for copies of github.com/distgear/distgear/bench/servers/debtor, as `distgear init` chose them. Keep this
# file with the source: a hub stores the state under the names of its roots.

active: all  # nothing was found that needs a single process
shutdown: own  # a copy finishes its requests before it ends, and its shutdown code leaves the state alone

# What the copies share, with all that it leads to.
roots:
  - main.main.s  # serving changes main.server.clients (main.go:102)

# What another copy does for one that ends first.
inherit:
  - defer leave in main.server.visit  # a deferred call changes main.server.clients (main.go:108)
  - defer leave in main.server.listen  # a deferred call changes main.server.clients (main.go:108)
  - timer expire in main.server.issue  # a timer changes main.server.codes (main.go:127)
  - timer expire in main.server.issueRevocable  # a timer changes main.server.codes (main.go:127)
