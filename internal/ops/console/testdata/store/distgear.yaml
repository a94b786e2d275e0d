roots: main.main.srv
join: main.serve
hidden: main.user.passwordHash
