roots: main.shop, main.basket
join: after main.store.load
