//go:build !race

package core_test

import (
	"testing"

	"github.com/distgear/distgear/geartest"
)

// A process that is alone always folds journals, so this one takes 130 MiB. With -race that would take minutes.
func TestDurable_FullJournalIsCancelled_Alone(t *testing.T) {
	t.Parallel()
	journalLoad{plans: 90, steps: 1, in: 900_000, out: 900_000, rollback: true}.fillAndCancel(t, geartest.Alone)
}
