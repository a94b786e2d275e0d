package testkit

import (
	"fmt"
	"slices"
	"testing"
)

func TestTakeTurns_EachTestHasItsTurn(t *testing.T) {
	for seed, want := range []string{"^B$|^C$|^E$", "^A$|^C$|^D$", "^A$|^B$|^D$|^E$", "^B$|^C$|^E$"} {
		if got := addOutOfTurn("", uint64(seed), 3, []string{"A", "B", "C", "D", "E"}); got != want {
			t.Errorf("seed %d leaves out %s, want %s", seed, got, want)
		}
	}
	if got := addOutOfTurn("^A$", 0, 2, []string{"B", "C"}); got != "^A$|^C$" {
		t.Errorf("a second group leaves out %s", got)
	}
}

func TestInTurn_EachCaseHasItsTurn(t *testing.T) {
	all := []string{"a", "b", "c"}

	t.Setenv("DISTGEAR_TESTS", "")
	var drawn []string
	for seed := range all {
		t.Setenv("DISTGEAR_SEED", fmt.Sprint(seed))
		drawn = append(drawn, InTurn(t, all...)...)
	}
	if !slices.Equal(drawn, all) {
		t.Errorf("three seeds have drawn %v", drawn)
	}

	t.Setenv("DISTGEAR_TESTS", "whole")
	if got := InTurn(t, all...); !slices.Equal(got, all) {
		t.Errorf("the whole length has %v", got)
	}
}
