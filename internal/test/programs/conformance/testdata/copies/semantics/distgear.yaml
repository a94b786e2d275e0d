roots: main.main.srv, main.visits, main.jobs, main.static
