// Package deps tests the repository's imports, exported API and documentation.
//
// Its tests check the import policy, the exported names in api.txt, the tests that
// the guarantees in docs/reference cite, the constants behind docs/reference/limits.md, and that
// docs/adr/dependencies.md gives a reason for each dependency.
//
//	go test ./internal/test/deps                                   compares
//	go test ./internal/test/deps -run TestAPI -rewrite             rewrites api.txt
//	go test ./internal/test/deps -run TestPackagesPage -rewrite    rewrites docs/internals/packages.md
package deps
