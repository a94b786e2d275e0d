module copies

go 1.25.0
