module copies

go 1.25.0

require example.com/lru v1.0.0

replace example.com/lru => ./upgrades/lru
