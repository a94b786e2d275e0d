roots: main.hits
