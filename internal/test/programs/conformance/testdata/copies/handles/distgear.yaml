active: one
roots: main.main.srv
