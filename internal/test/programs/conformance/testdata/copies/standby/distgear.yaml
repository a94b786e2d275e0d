roots: main.count, main.queue, main.store
active: one
