roots: main.main.srv, main.began
