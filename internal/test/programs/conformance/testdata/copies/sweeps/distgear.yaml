roots: main.state
