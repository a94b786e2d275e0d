roots: main.main.s
active: one
