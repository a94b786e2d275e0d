package distgear

import (
	"errors"
	"time"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

// A RaiseOption is an option of [Event.Raise] and [Node.ForkRun]: [Delay], [ID], [Label], [Signal] or [Debounce].
type RaiseOption interface{ apply(*raiseOptions) }

// raiseOptions collects the options of one raise.
type raiseOptions struct {
	delay   time.Duration
	id      string
	key     string
	trace   string // the trace context for the handler
	raising runlog.Raising

	fromDurableRun bool // see fromRunOption

	// workflow names an option that only durable events have. Empty means that there is none.
	workflow string
	faults   []error
}

// parseRaiseOptions applies opts, and returns all their faults as one error.
func parseRaiseOptions(opts []RaiseOption) (o raiseOptions, err error) {
	o.applyAll(opts)
	return o, errors.Join(durable.ValidateOptions(o.id, o.delay), o.checkSignal(), o.checkDebounce(), errors.Join(o.faults...))
}

func (o *raiseOptions) applyAll(opts []RaiseOption) {
	for _, opt := range opts {
		if opt == nil {
			o.faults = append(o.faults, errors.New("an option is nil"))
			continue
		}
		opt.apply(o)
	}
}

// setValueSums lets the hub recognize a repeat of a durable raise by the value of its input. payload encodes in.
func (o *raiseOptions) setValueSums[In any](payload []byte, in In) {
	if o.id != "" {
		o.raising.ValueSums = nodeapi.PlainSums(payload, in)
	}
}

// runSpec returns the durable run that the options describe. id is o.id, or else a generated one.
func (o *raiseOptions) runSpec(event string, version int, id record.RunID, input []byte) *durable.RunSpec {
	return &durable.RunSpec{
		ID: string(id), Kind: event, Key: o.key, Input: input, Delay: o.delay, Trace: o.trace, Version: version, Generated: o.id == "",
		Raising: o.raising, FromDurableRun: o.fromDurableRun,
	}
}

type (
	delayOption time.Duration
	idOption    string
)

func (d delayOption) apply(r *raiseOptions) { r.delay = time.Duration(d) }
func (d idOption) apply(r *raiseOptions)    { r.id = string(d) }

// Delay postpones the event by d. Until then the hub holds a durable event. Any other event is held
// by the raising node, and is lost with that node. Only that node knows its [ID] in the meantime:
// another node can still take the ID for a different input.
//
// [Node.Leave] does not wait for a delay. If an event that is not durable is due while the node
// leaves, it goes to another node. Without one, it runs on the leaving node only if running work has
// raised it and waits for its future.
func Delay(d time.Duration) RaiseOption { return delayOption(d) }

// ID sets the ID of the run: at most 200 bytes, without slashes or spaces.
//
// Raising the event again with the same ID, the same [Key] and an input of equal value returns the
// same run, whichever node raises it. A different input or Key fails with [ErrConflict]. For a durable
// event this holds until [Event.Retain] has passed after the run's end: a day by default, however many
// runs there are.
//
// For any other event it holds while the node that ran it is a member and remembers the run: a node
// remembers its latest 1 000 ended runs. Before a node begins such a run, it asks all others that
// handle the event, which costs one round trip. It waits for a node that is silent until that node
// is lost, and for the hub if its own session has lapsed, unless no other node handles the event.
// After the hub's TTL and 5s more, the run is not begun, and the future fails with [ErrNoNode].
//
// Give each event IDs of its own. The ID of a durable run fails with ErrConflict for any other event too. For
// one that is not durable, the check costs a round trip to the hub. It is left out if no node handles a
// durable event, or if the hub does not respond within a second. The hub does not know the runs that are not
// durable, so another event may take their IDs. Each run then has its own futures and idempotency keys, and
// [Node.FindRun], [Node.CancelRun] and the like fail with ErrConflict while both are remembered.
//
// During the deploy that makes an event durable, a repeated raise gets the first run, of either kind. If that
// run is not durable, [Event.Raise] waits for its end.
func ID(id string) RaiseOption { return idOption(id) }
