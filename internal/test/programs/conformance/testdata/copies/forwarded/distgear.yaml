roots: main.count
active: one
