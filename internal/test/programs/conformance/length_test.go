//go:build linux && (amd64 || arm64)

package conformance

// This file chooses the cases that a plain go test runs.

import (
	"flag"
	"fmt"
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

// sample returns count of the cases in their order, or all of them if takesAll says so. Each case must print as
// the name of its subtest: the others are reported as skipped under those names.
func sample[T any](t *testing.T, count int, cases []T) []T {
	t.Helper()
	return sampleNamed(t, count, cases, func(c T) string { return fmt.Sprint(c) })
}

// sampleNamed is sample with a function that returns the name of a case's subtest.
func sampleNamed[T any](t *testing.T, count int, cases []T, name func(T) string) []T {
	t.Helper()
	if takesAll() {
		return cases
	}

	// A plain run has the same cases for every seed. Landings vary them, so that CI sees all in time.
	seed := uint64(1)
	if *landing {
		seed = testkit.Seed(t)
	}

	// Each list has a draw of its own. Otherwise two samples in one test would always meet in the same pairs.
	list := uint64(len(cases))<<32 | uint64(crc32.ChecksumIEEE([]byte(t.Name())))
	order := rand.New(rand.NewPCG(seed, list)).Perm(len(cases))
	var chosen []T
	for i, c := range cases {
		if order[i] < count {
			chosen = append(chosen, c)
		} else {
			reportSkipped(t, name(c))
		}
	}
	return chosen
}

// reportSkipped adds a skipped subtest for a case that is not in the sample.
func reportSkipped(t *testing.T, name string) {
	t.Helper()
	t.Run(name, func(t *testing.T) { t.Skip("not in the sample; run it with:", testkit.Command(t)) })
}

// sampleOfMap is sample for named cases.
func sampleOfMap[V any](t *testing.T, count int, cases map[string]V) map[string]V {
	chosen := map[string]V{}
	for _, name := range sample(t, count, slices.Sorted(maps.Keys(cases))) {
		chosen[name] = cases[name]
	}
	return chosen
}
