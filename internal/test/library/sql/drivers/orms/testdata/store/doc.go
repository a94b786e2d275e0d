// Package store is the code that `sqlc generate` makes of orders.sql.
package store
