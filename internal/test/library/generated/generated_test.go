package generated

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

var (
	from    = flag.Int64("from", 100_000, "the seed of the first trial; -1 derives it from DISTGEAR_SEED")
	trials  = flag.Uint64("trials", defaultTrials(), "the number of trials")
	without = flag.String("without", "", "features, edits and faults that stay off, with commas; edits means all edits")
)

// defaultTrials returns the size of the sample. A trial takes ten times as long under the race detector.
func defaultTrials() uint64 {
	if testkit.RaceDetector {
		return 4 * batchSize
	}
	return testkit.Sized[uint64](8*batchSize, 40*batchSize)
}

// A tally counts what has happened in the trials, by a description.
type tally map[string]int

func (c tally) add(b *batch) {
	c["comparisons with the shadow"] += b.shadow.compared
	for _, t := range b.trials {
		c["trials"]++
		c["effects"] += len(t.effects)
		c["invocations of handlers"] += len(t.invocations)

		counts := map[string]bool{
			"trials with an edit":                     t.edit.kind != "",
			"trials with a run under both versions":   t.edit.kind != "" && t.spansVersions(),
			"trials that were parked":                 t.wasParked,
			"trials that neither version can finish":  t.isLeftOpen,
			"trials with a retry or a fork":           slices.ContainsFunc(t.jobs, func(j *job) bool { return j.repaired }),
			"trials with faults that can lose a node": b.disturbed,
		}
		for _, f := range t.findings {
			counts["FAILED trials with "+string(f.kind)] = true
		}
		for what, happened := range counts {
			if happened {
				c[what]++
			}
		}
	}
}

// spansVersions reports whether handlers of both versions were called for one run.
func (t *trial) spansVersions() bool {
	return slices.ContainsFunc(t.invocations, func(a *invocation) bool {
		return slices.ContainsFunc(t.invocations, func(b *invocation) bool { return a.run == b.run && a.version != b.version })
	})
}

func TestTrials(t *testing.T) {
	first := uint64(*from)
	if *from < 0 {
		first = testkit.Seed(t) * 100_000
	}

	counts := tally{}
	for end := first + *trials; first < end; {
		next := min(end, (first/batchSize+1)*batchSize)
		t.Run(fmt.Sprint(first), func(t *testing.T) {
			testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
				b := newBatch(t, network, first, next)
				for _, failure := range b.run(b.drawFaults()) {
					t.Error(failure)
				}
				if b.shadow.difference != nil || b.shadow.compared == 0 {
					t.Errorf("after %d comparisons with the shadow: %v", b.shadow.compared, b.shadow.difference)
				}
				counts.add(b)
			})
		})
		first = next
	}

	for _, what := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%7d %s", counts[what], what)
	}
}
