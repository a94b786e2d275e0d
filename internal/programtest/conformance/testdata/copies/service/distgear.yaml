roots: main.main.visits
