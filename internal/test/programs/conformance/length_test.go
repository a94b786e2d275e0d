//go:build linux && (amd64 || arm64)

package conformance

// This file chooses the cases that a plain go test runs.

import (
	"flag"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// plainParallel is how many tests run at once at plain length. Many of them wait for a lease to run out.
const plainParallel = 6

// selection returns the value of the flag -run.
func selection() string { return flag.Lookup("test.run").Value.String() }

// takesAll reports whether the tests run all their cases: at whole length, if -run names a subtest, and with a flag
// that asks for a series or for another toolchain.
func takesAll() bool {
	return testkit.Whole() || strings.Contains(selection(), "/") || *runs > 0 || *release != "" || *arm64
}

// sample returns count of the cases in their order, or all of them if takesAll says so. The seed chooses them.
func sample[T any](t *testing.T, count int, cases []T) []T {
	return sampleFor(t, t.Name(), count, cases)
}

// sampleFor returns the sample that another test takes.
func sampleFor[T any](t *testing.T, test string, count int, cases []T) []T {
	if takesAll() {
		return cases
	}

	// Each list has a draw of its own. Otherwise two samples in one test would always meet in the same pairs.
	list := uint64(len(cases))<<32 | uint64(crc32.ChecksumIEEE([]byte(test)))
	order := rand.New(rand.NewPCG(testkit.Seed(t), list)).Perm(len(cases))
	var chosen []T
	for i, c := range cases {
		if order[i] < count {
			chosen = append(chosen, c)
		}
	}
	return chosen
}

// sampleOfMap is sample for named cases.
func sampleOfMap[V any](t *testing.T, count int, cases map[string]V) map[string]V {
	chosen := map[string]V{}
	for _, name := range sample(t, count, slices.Sorted(maps.Keys(cases))) {
		chosen[name] = cases[name]
	}
	return chosen
}
