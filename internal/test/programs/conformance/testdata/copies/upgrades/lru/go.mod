module example.com/lru

go 1.25.0
