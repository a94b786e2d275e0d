module example.com/forum

go 1.25.0
