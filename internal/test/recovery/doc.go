// Package recovery tests the manual's procedures for recovering a cluster, with real processes of the
// command distgear. It has only tests. A comment beside each procedure in the manual names its test.
//
// A procedure that starts several hubs has a subtest for each order of starting them, and one that
// starts them together. The seed decides the pauses between the starts. A plain `go test` runs a seeded
// sample of those subtests.
//
//	DISTGEAR_TESTS=whole go test -timeout 1h ./internal/test/recovery    # all orders
//	go test ./internal/test/recovery -run TwoLost/ -distgear PATH        # with another build
//
// Each test ends with the same judgement. The cluster must have all that it had acknowledged, and must
// accept more. Of three hubs, one is then killed, so that the other two show their own copies.
package recovery
