roots: main.main.srv
shared: main.server.hooks
inherit:
  - defer ignore in main.server.hook
  - after wait in main.server.hook
  - defer leave in main.server.start
  - defer unwatch in main.server.start
  - timer leave in main.server.start
  - defer vacate in main.sit
  - defer depart in main.sit
  - defer release in main.sit
  - defer done in main.attend
