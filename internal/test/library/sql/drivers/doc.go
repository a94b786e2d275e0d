// Package drivers has the tests of package outbox, with real drivers. It is a module of its own, so that the
// library depends on none of them.
//
// The tests use SQLite. If TEST_POSTGRES has the URL of a server, they use that instead, through pgx and lib/pq:
//
//	go test -C internal/test/library/sql/drivers
//	bash .ci/postgres go test -C internal/test/library/sql/drivers
//	go test -C internal/test/library/sql/drivers -v -run TestKills -kills 1000
//
// In the step postgres of .ci/run, a pool under `distgear run` uses that server too.
package drivers
