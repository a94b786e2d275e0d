roots: main.queue
