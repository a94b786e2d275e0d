roots: main.main.srv
inherit:
  - defer leave in main.server.ServeHTTP
  - defer cancel in main.server.work
  - defer Print in main.visitLocally
