package testkit

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

// TakeTurns makes a plain run leave out all but every nth of the named tests. The seed says where
// the count begins, so n successive seeds run them all. Call it in TestMain, for tests that take
// seconds and cannot be made smaller with Sized.
//
// All the tests run at whole length, and if the flag -run or -skip selects the tests.
func TakeTurns(n int, tests ...string) {
	selects := func(arg string) bool { return strings.HasPrefix(arg, "-test.run") }
	seed, err := readSeed()
	if Whole() || slices.ContainsFunc(os.Args, selects) || err != nil { // Seed reports the error
		return
	}

	// The flags are not parsed yet, so a -skip of the user replaces this value.
	skip := flag.Lookup("test.skip").Value
	if err := skip.Set(addOutOfTurn(skip.String(), seed, n, tests)); err != nil {
		panic(err)
	}
}

// addOutOfTurn extends a pattern for -skip by the tests whose turn it is not.
func addOutOfTurn(pattern string, seed uint64, n int, tests []string) string {
	for i, name := range tests {
		if uint64(i%n) != seed%uint64(n) {
			pattern += "|^" + name + "$"
		}
	}
	return strings.TrimPrefix(pattern, "|")
}

// InTurn returns all the cases at whole length, and otherwise the one that the seed chooses.
func InTurn[T any](t testing.TB, cases ...T) []T {
	t.Helper()
	i := Seed(t) % uint64(len(cases))
	return Sized(cases[i:i+1], cases)
}
