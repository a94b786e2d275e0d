roots: main.keep.balance, main.tickets
active: one
