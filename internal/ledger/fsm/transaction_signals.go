package fsm

import (
	"errors"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// draftedSignals are the signals that earlier steps of a transaction send to one run.
type draftedSignals struct {
	names map[string]string // by ID
	bytes int               // with their raises
}

// checkSignalStep is the end of checkExecutorStep for a raise with a signal. Several of them may name one run, with
// any inputs. A plain raise cannot follow them, because they may have replaced the run. They cannot follow a
// debounced raise, because that may have joined another run.
func (x *Executor) checkSignalStep(c *Call, d *draft, run draftedTask, raise taskIdentity) proto.Verdict {
	defer x.dropCopies()
	m, ok := runlog.ParseMessage([]byte(raise.signal))
	if !ok || m.ID == "" {
		return proto.Malformed
	}
	if earlier, repeated := d.tasks[run]; repeated && (earlier.kind != raise.kind || earlier.debounced) {
		return proto.Conflicting
	}

	open, known := &runlog.Run{}, false
	if t := x.find(run.id); t != nil {
		number, err := x.findSignal(c, t, &m)
		if t.Kind() != raise.kind || errors.Is(err, taskqueue.ErrConflict) {
			return proto.Conflicting
		}
		if r := x.runOf(t); r != nil && t.State != taskqueue.Ended {
			open = r
		}
		known = number != 0
	}

	if d.tasks == nil {
		d.tasks = map[draftedTask]taskIdentity{}
	}
	if d.signals == nil {
		d.signals = map[draftedTask]*draftedSignals{}
	}
	if d.signals[run] == nil {
		d.signals[run] = &draftedSignals{names: map[string]string{}}
	}
	d.tasks[run] = raise

	drafted := d.signals[run]
	if name, repeated := drafted.names[m.ID]; repeated || known {
		return unless(known || name == m.Name, proto.Conflicting)
	}
	drafted.names[m.ID] = m.Name
	drafted.bytes += len(m.Name) + sealed.PlainSize(m.Value) + raise.raiseBytes
	return unless(open.HasRoomForSignals(len(drafted.names), drafted.bytes), proto.NoRoom)
}
