package testkit

import (
	"flag"
	"os"
	"strconv"
)

// Sized returns whole if tests run at full length, and otherwise plain: a depth, a count or a duration.
func Sized[T any](plain, whole T) T {
	if Whole() {
		return whole
	}
	return plain
}

// Whole reports whether tests run at full length. A plain `go test ./...` runs samples of what is
// long; `make check-full` sets DISTGEAR_TESTS=whole.
func Whole() bool { return os.Getenv("DISTGEAR_TESTS") == "whole" }

// SetParallel sets how many parallel tests of a package run at once, regardless of the number of
// processors. Call it in the TestMain of a package whose tests mostly wait. The flag -parallel
// overrides it.
func SetParallel(n int) {
	if err := flag.Set("test.parallel", strconv.Itoa(n)); err != nil {
		panic(err)
	}
}
