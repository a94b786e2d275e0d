package core_test

import (
	"testing"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A process that is alone always folds journals, so this one takes 130 MiB.
func TestDurable_FullJournalIsCancelled_Alone(t *testing.T) {
	testkit.Long(t, "it stores many megabytes")
	if testkit.RaceDetector {
		t.Skip("it takes minutes with -race; run it with:", testkit.Command(t))
	}
	t.Parallel()
	journalLoad{plans: 90, steps: 1, in: 900_000, out: 900_000, rollback: true}.fillAndCancel(t, geartest.Alone)
}
