roots: main.main.srv, main.serial, main.ranks, main.recent
