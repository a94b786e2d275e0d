// Package orms tests the code that the guide to the outbox shows for GORM, sqlx, sqlc and bun. It needs PostgreSQL:
//
//	bash .ci/postgres go test -C internal/test/library/sql/drivers ./orms
package orms
