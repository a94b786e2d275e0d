package distgear

import (
	"errors"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/node/runs/durable"
)

// Debounce is a [RaiseOption] that turns a burst of raises of a durable event into one run.
//
//	f, err := Reindex.Raise(ctx, n, doc, distgear.Debounce{Key: doc.ID, Quiet: 5 * time.Second, Longest: time.Minute})
//
// The raises of one event with one Key join one run until that run begins. The run has the ID of the first raise,
// and the input and the labels of the last. Each raise returns a future of the run that it has joined. A later raise
// makes the next run, which may begin before the earlier one has ended. Raises for different tenants, which the option
// [Key] names, never join one run.
//
// With Debounce, an [ID] names the raise: a repeated raise counts once, and returns the same run for as long as that
// is kept. [Event.Find] finds the run by the ID of any of its raises. Debounce excludes [Delay] and [Signal].
type Debounce struct {
	Key     string        // 1 to 512 bytes; each event has keys of its own
	Quiet   time.Duration // the run begins when no raise has joined it for so long; it must be positive
	Longest time.Duration // no raise is held back for longer; zero: a key that is never quiet never runs
}

func (d Debounce) apply(o *raiseOptions) {
	if d.Key == "" || len(d.Key) > runlog.MaxDebounceKey {
		o.faults = append(o.faults, fmt.Errorf("the Debounce.Key has %d bytes: want 1 to %d", len(d.Key), runlog.MaxDebounceKey))
	}
	if d.Quiet == 0 {
		o.faults = append(o.faults, errors.New("the Debounce.Quiet is zero: say how long the key must be quiet"))
	}
	if d.Longest > 0 && d.Longest < d.Quiet {
		o.faults = append(o.faults, fmt.Errorf("the Debounce.Longest %v is shorter than its Quiet %v", d.Longest, d.Quiet))
	}
	o.faults = append(o.faults, durations.Check("Debounce.Quiet", d.Quiet, durable.LongestDelay), durations.Check("Debounce.Longest", d.Longest, durable.LongestDelay))

	o.raising.Debounce = runlog.Debounce{Key: d.Key, Quiet: durations.Millis(d.Quiet), Longest: durations.Millis(d.Longest)}
	o.workflow = "Debounce"
}

// checkDebounce returns an error if the options have a Debounce and something that it excludes.
func (o *raiseOptions) checkDebounce() error {
	if o.raising.Debounce.Key != "" && (o.delay != 0 || o.raising.Signal != "") {
		return errors.New("a raise with Debounce cannot have a Delay or a Signal")
	}
	return nil
}
