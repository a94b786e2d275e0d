package testkit

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

// Seed returns the seed of a random test, and logs it if the test fails. It is the number in
// DISTGEAR_SEED, or 1 without that variable, so a second run draws what the first one drew. With
// DISTGEAR_SEED=new, each call returns another seed.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed, err := readSeed()
	if err != nil {
		t.Fatalf("DISTGEAR_SEED is %q: want a number that is not negative, or new", os.Getenv("DISTGEAR_SEED"))
	}

	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("to repeat this run, set DISTGEAR_SEED=%d", seed)
		}
	})
	return seed
}

func readSeed() (uint64, error) {
	switch text := os.Getenv("DISTGEAR_SEED"); text {
	case "":
		return 1, nil
	case "new":
		return uint64(rand.Uint32()), nil
	default:
		return strconv.ParseUint(text, 10, 64)
	}
}
