roots: main.bank, main.sessions
own: main.accounts.scratch
active: one
