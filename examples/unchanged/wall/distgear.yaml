# docs/start/websocket.md explains these settings, which `distgear init` writes.
active: one
roots: main.main.w
own: main.wall.clients
