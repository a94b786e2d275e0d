# The settings for copies of copies/chat, as `distgear init` chose them. Keep this file with the source: a hub stores
# the state under the names of its roots.

active: all  # nothing was found that needs a single process
shutdown: own  # a copy finishes its requests before it ends, and its shutdown code leaves the state alone

# What the copies share, with all that it leads to.
roots:
  - main.main.s  # serving changes main.server.rooms (main.go:98)

# What another copy does for one that ends first.
inherit:
  - timer expire in main.server.issue  # a timer changes main.server.strays (codes.go:43)
  - timer expire in main.server.invite  # a goroutine waits and then changes main.server.strays (codes.go:43)
  - defer signOut in main.server.chat  # a deferred call changes main.server.names (names.go:60)
  - defer setStatus in main.server.chat  # a deferred call changes main.profile.status (names.go:73)
  - defer leave in main.server.chat  # a deferred call changes main.room.members (rooms_locked.go:30)
  - defer signOut in main.server.visit  # a deferred call changes main.server.names (names.go:60)
  - after Scan since watching in main.server.watch  # what follows this wait changes main.server.watchers (names.go:95)
