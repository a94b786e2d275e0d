roots: main.shop, main.basket
