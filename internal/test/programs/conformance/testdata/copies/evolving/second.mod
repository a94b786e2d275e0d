module copies/v2

go 1.25.0
