roots: main.main.srv, main.totals
