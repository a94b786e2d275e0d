roots: main.books, main.jobs
active: one
