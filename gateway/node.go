package gateway

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/record"
)

// New returns a gateway for n as a handler, for use in the caller's own server. The handler must
// be mounted at the root of its host. With a zero Config it serves only requests that arrive
// over loopback; see the package comment. A browser finds the console at "/".
//
// The handler does no background work, needs no closing and is safe for concurrent use.
//
//go:noinline
func New(n *distgear.Node, cfg Config) http.Handler {
	// If this were inlined, each caller would compile the generic types of blackboards again, which takes seconds.
	b := nodeBackend{n}
	b.auditUploads(cfg)
	return newHandler(b, cfg, nil)
}

// nodeBackend implements backend with a distgear.Node.
type nodeBackend struct{ node *distgear.Node }

func (b nodeBackend) raise(ctx context.Context, event string, in json.RawMessage, o raiseOptions) (pendingRun, error) {
	var opts []distgear.RaiseOption
	if o.id != "" {
		opts = append(opts, distgear.ID(o.id))
	}
	if o.debounce != nil {
		opts = append(opts, *o.debounce)
	}
	if o.delay > 0 {
		opts = append(opts, distgear.Delay(o.delay))
	}
	if o.key != "" {
		opts = append(opts, distgear.Key(o.key))
	}
	for name, value := range o.labels {
		opts = append(opts, distgear.Label(name, value))
	}

	in, err := b.checkInput(ctx, event, in, o)
	if err != nil {
		return nil, err
	}

	e := distgear.Event[json.RawMessage, json.RawMessage]{Name: event}
	f, err := e.Raise(ctx, b.node, in, opts...)
	if err != nil {
		return nil, err // not f: a nil *Future is not a nil pendingRun
	}
	if nodeapi.Of(b.node).IsDurable(event) {
		return durableRun{f}, nil
	}
	return f, nil
}

// checkInput has a node that handles the event validate the input before the event is raised.
// Otherwise a misspelt field would be ignored, and the event would run without its value. It returns the marked input.
func (b nodeBackend) checkInput(ctx context.Context, event string, in json.RawMessage, o raiseOptions) (json.RawMessage, error) {
	if o.strictness == refuseNone {
		return markWaivedInput(in), nil
	}

	given := in
	if o.inputMissing {
		given = nil
	}
	verdict, err := nodeapi.Of(b.node).CheckInput(ctx, event, given, o.strictness == refuseUnknown)
	if err != nil {
		return nil, &inputError{err, b.node.Name()}
	}
	return markCheckedInput(in, verdict, o.strictness), nil
}

// checkSignal is checkInput for the value of a signal.
func (b nodeBackend) checkSignal(ctx context.Context, id record.RunID, name string, value json.RawMessage, strict strictness) (json.RawMessage, error) {
	if err := b.checkPlainSignal(ctx, id); err != nil {
		return nil, err
	}
	if strict == refuseNone {
		return markWaivedInput(value), nil
	}

	verdict, err := nodeapi.Of(b.node).CheckSignal(ctx, id, name, value, strict == refuseUnknown)
	if err != nil {
		return nil, &inputError{err, b.node.Name()}
	}
	return markCheckedInput(value, verdict, strict), nil
}

// markCheckedInput is markUserInput for JSON that a handler has found to fit its type, or whose sender allows no unknown
// field. If its first reader lacks a field that the check has not ignored, the mark parks the run.
func markCheckedInput(in json.RawMessage, verdict nodeapi.Verdict, strict strictness) json.RawMessage {
	if (verdict.Fits || strict == refuseUnknown) && !userjson.IsInput(in) {
		if marked, err := userjson.FittedInput(in, verdict.Ignored); err == nil && len(marked) <= maxInput {
			return marked
		}
	}
	return markUserInput(in)
}

// markWaivedInput is markUserInput for JSON whose sender has asked that all unknown fields be ignored.
func markWaivedInput(in json.RawMessage) json.RawMessage {
	if marked, err := userjson.WaivedInput(in); err == nil && len(marked) <= maxInput && !userjson.IsInput(in) {
		return marked
	}
	return markUserInput(in)
}

// markUserInput marks JSON as written by a person or a foreign program, so that it is decoded
// leniently: 3.0 is accepted as an integer, for example.
//
// The first reader refuses the unknown fields that look misspelt or renamed, and ignores the others.
func markUserInput(in json.RawMessage) json.RawMessage {
	if userjson.IsInput(in) {
		return in
	}

	marked, err := userjson.Input(in, true)
	if err != nil || len(marked) > maxInput {
		// The decoder will report malformed input, and the mark must not make an input too large.
		return in
	}
	return marked
}

func (b nodeBackend) runs(ctx context.Context, q record.Query, after string, visit func(record.Run, func() string) bool) error {
	return nodeapi.Of(b.node).ListRuns(ctx, q, after, visit)
}

func (b nodeBackend) find(ctx context.Context, id record.RunID) (record.Run, error) {
	return b.node.FindRun(ctx, id)
}

func (b nodeBackend) watch(ctx context.Context, id record.RunID) iter.Seq2[record.Run, error] {
	return b.node.WatchRun(ctx, id)
}

func (b nodeBackend) cancel(ctx context.Context, id record.RunID) error {
	return b.node.CancelRun(ctx, id)
}

func (b nodeBackend) resolve(ctx context.Context, id record.RunID, step string, how record.Resolution, reason string) error {
	return b.node.ResolveUndo(ctx, id, step, how, reason)
}

func (b nodeBackend) signal(ctx context.Context, id record.RunID, name string, value json.RawMessage, strict strictness) error {
	var v any
	if len(value) > 0 {
		checked, err := b.checkSignal(ctx, id, name, value, strict)
		if err != nil {
			return err
		}
		v = checked
	}
	return b.node.TellRun(ctx, id, distgear.Signal{Name: name, Value: v})
}

func (b nodeBackend) approve(ctx context.Context, id record.RunID, name string, a record.Approval) error {
	if err := b.checkPlainSignal(ctx, id); err != nil {
		return err
	}
	return b.node.ApproveRun(ctx, id, name, a)
}

func (b nodeBackend) fork(ctx context.Context, id record.RunID, from string, in json.RawMessage, as string) (record.RunID, error) {
	var opts []distgear.RaiseOption
	if as != "" {
		opts = append(opts, distgear.ID(as))
	}

	if len(in) == 0 {
		return b.node.ForkRun(ctx, id, from, nil, opts...)
	}

	if rec, err := b.node.FindRun(ctx, id); err == nil {
		if in, err = b.checkInput(ctx, rec.Event, in, raiseOptions{}); err != nil {
			return "", err
		}
	}
	return b.node.ForkRun(ctx, id, from, markUserInput(in), opts...)
}

func (b nodeBackend) adopt(ctx context.Context, id record.RunID) error {
	return b.node.AdoptRun(ctx, id)
}

func (b nodeBackend) terminate(ctx context.Context, id record.RunID, reason string) error {
	return b.node.TerminateRun(ctx, id, reason)
}

func (b nodeBackend) members(ctx context.Context) iter.Seq2[cluster.Member, error] {
	return b.node.Members(ctx)
}

func (b nodeBackend) watchMembers(ctx context.Context) iter.Seq2[cluster.Member, error] {
	return b.node.Watch(ctx)
}

func (b nodeBackend) tasks(ctx context.Context, name string, f executor.TaskFilter) iter.Seq2[executor.TaskInfo, error] {
	return executor.Operate(b.node).Tasks(ctx, name, f)
}

func (b nodeBackend) task(ctx context.Context, name string, id executor.TaskID) (executor.TaskInfo, error) {
	t, err := executor.Operate(b.node).Task(ctx, name, id)
	// The task holds the ledger's encoding of a run; the run's record has the decoded values.
	if err == nil && name == durableEvents {
		if rec, e := b.node.FindRun(ctx, record.RunID(id)); e == nil {
			t.Input, t.Result, t.Error = rec.Input, rec.Result, rec.Error
		}
	}
	return t, err
}

// durableEvents is the name of the executor whose tasks are the runs of durable events.
const durableEvents = "distgear:events"

func (b nodeBackend) operate(ctx context.Context, verb, name string, id executor.TaskID, reason string) error {
	o := executor.Operate(b.node)
	switch verb {
	case verbCancel:
		return o.Cancel(ctx, name, id)
	case verbRetry:
		return o.Retry(ctx, name, id)
	case verbPark:
		return o.Park(ctx, name, id, reason)
	case verbPause:
		return o.Pause(ctx, name, reason)
	}
	return o.Resume(ctx, name)
}

func (b nodeBackend) submit(ctx context.Context, name string, t executor.Named, durably bool, strict strictness) (pendingTask, error) {
	t.Input = markTaskInput(t.Input, strict)
	f, err := executor.Operate(b.node).Submit(ctx, name, t, durably)
	if err != nil {
		return nil, err // not f: a nil *Future is not a nil pendingTask
	}
	return f, nil
}

// markTaskInput marks an input with the checks that the worker is to make before it runs the action.
// They cannot precede the submission: only a worker knows the type, and there may be none yet.
func markTaskInput(in json.RawMessage, strict strictness) json.RawMessage {
	var marked json.RawMessage
	var err error
	switch {
	case strict == refuseUnknown:
		marked, err = userjson.Input(in, false)
	case len(in) == 0: // means null, as an event without a body does
		return in
	case strict == refuseMisspelt:
		if marked, err = userjson.SpellCheckedInput(in); len(marked) > maxInput {
			return markUserInput(in)
		}
	default:
		return markWaivedInput(in)
	}

	if err != nil {
		return in // the decoder will report malformed input
	}
	return marked
}

func (b nodeBackend) name() cluster.NodeName { return b.node.Name() }
func (b nodeBackend) done() <-chan struct{}  { return b.node.Done() }
func (b nodeBackend) err() error             { return b.node.Err() }

func (b nodeBackend) ready(ctx context.Context) error { return b.node.Ready(ctx) }
