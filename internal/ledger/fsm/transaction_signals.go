package fsm

import (
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/work"
	"github.com/distgear/distgear/internal/machine/runlog"
)

// draftedSignals are the signals that earlier steps of a transaction send to one run.
type draftedSignals struct {
	byID  map[string]runlog.Message
	bytes int // with their raises
}

// checkSignalStep is the end of checkExecutorStep for a raise with a signal. Several of them may name one run, with
// any inputs. A plain raise cannot follow them, because they may have replaced the run. They cannot follow a
// debounced raise, because that may have joined another run.
func (x *executor) checkSignalStep(c *work.Call, d *draft, run draftedTask, raise work.Identity) proto.Verdict {
	m, ok := runlog.ParseMessage([]byte(raise.Signal))
	if !ok || m.ID == "" {
		return proto.Malformed
	}
	m.Sums = raise.SignalSums
	earlier, follows := d.tasks[run]
	if follows && (earlier.Kind != raise.Kind || earlier.Debounced || earlier.Key != raise.Key) {
		return proto.Conflicting
	}

	open, known, err := x.CheckSignal(c, run.id, raise.Kind, raise.Key, &m)
	if err != nil {
		return proto.Conflicting
	}

	if d.tasks == nil {
		d.tasks = map[draftedTask]work.Identity{}
	}
	if d.signals == nil {
		d.signals = map[draftedTask]*draftedSignals{}
	}
	if d.signals[run] == nil {
		d.signals[run] = &draftedSignals{byID: map[string]runlog.Message{}}
	}
	d.tasks[run] = raise

	drafted := d.signals[run]
	if first, repeated := drafted.byID[m.ID]; repeated || known {
		return unless(known || first.Name == m.Name && !first.Sums.Contradict(m.Sums), proto.Conflicting)
	}
	drafted.byID[m.ID] = m
	drafted.bytes += len(m.Name) + sealed.PlainSize(m.Value) + raise.RaiseBytes
	return unless(open.HasRoomForSignals(len(drafted.byID), drafted.bytes), proto.NoRoom)
}
