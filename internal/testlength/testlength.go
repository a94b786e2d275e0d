// Package testlength scales long tests. A plain `go test ./...`, which should take only minutes,
// runs a sample. With DISTGEAR_TESTS=whole, which `make check` sets, tests run at full length.
package testlength

import (
	"flag"
	"os"
	"strconv"
)

// Of returns whole if tests run at full length, and otherwise plain: a depth, a count or a duration.
func Of[T any](plain, whole T) T {
	if Whole() {
		return whole
	}
	return plain
}

// Whole reports whether tests run at full length.
func Whole() bool { return os.Getenv("DISTGEAR_TESTS") == "whole" }

// SetParallel sets how many parallel tests of a package run at once, regardless of the number of
// processors. Call it in the TestMain of a package whose tests mostly wait. The flag -parallel
// overrides it.
func SetParallel(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		panic(err)
	}
}
