CREATE TABLE orders (item TEXT NOT NULL);

-- name: InsertOrder :exec
INSERT INTO orders (item) VALUES ($1);
