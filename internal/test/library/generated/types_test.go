package generated

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A value is an input, a result or a signal. Handlers and the model use this type, and DistGear gets the one that a
// program's version has for the place.
type value struct {
	Owner   string // the run that the test has raised, and the flows from there to this one: "r0/f3"
	Label   string
	Amount  int
	Ref     int // of a result or a signal: the ID of its effect, signal or invocation. Zero in a first input
	Note    string
	Padding string
}

// note is the Note of all values. Nothing depends on it, so an edit can remove the field.
const note = "note"

var letters = strings.Repeat("the quick brown fox jumps over the lazy dog ", mostInStep/44+1)

func padding(size int) string { return letters[:size] }

func (v value) String() string {
	return fmt.Sprintf("{%s %s amount %d ref %d padding %d}", v.Owner, v.Label, v.Amount, v.Ref, len(v.Padding))
}

// The types into which an edit can change value.
type (
	added struct {
		Owner, Label  string
		Amount, Ref   int
		Note, Padding string
		Extra         int
	}
	removed struct {
		Owner, Label string
		Amount, Ref  int
		Padding      string
		_            struct{} `distgear:"dropped=Note"`
	}
	tagged struct {
		Owner, Label  string
		Cents         int `distgear:"was=Amount"`
		Ref           int
		Note, Padding string
	}
	renamed struct {
		Owner, Label  string
		Cents, Ref    int
		Note, Padding string
	}
	retyped struct {
		Owner, Label  string
		Amount        string
		Ref           int
		Note, Padding string
	}
)

// A variant is a type that can stand for value.
type variant[T any] interface {
	from(value) T
	value() value
}

func (value) from(v value) value { return v }
func (v value) value() value {
	v.Note = note // a version without the field may have written v
	return v
}

func (added) from(v value) added { return added{v.Owner, v.Label, v.Amount, v.Ref, note, v.Padding, 0} }
func (v added) value() value     { return value{v.Owner, v.Label, v.Amount, v.Ref, note, v.Padding} }

func (removed) from(v value) removed {
	return removed{Owner: v.Owner, Label: v.Label, Amount: v.Amount, Ref: v.Ref, Padding: v.Padding}
}
func (v removed) value() value { return value{v.Owner, v.Label, v.Amount, v.Ref, note, v.Padding} }

func (renamed) from(v value) renamed {
	return renamed{v.Owner, v.Label, v.Amount, v.Ref, note, v.Padding}
}
func (v renamed) value() value { return value{v.Owner, v.Label, v.Cents, v.Ref, note, v.Padding} }

func (tagged) from(v value) tagged { return tagged(renamed{}.from(v)) }
func (v tagged) value() value      { return renamed(v).value() }

func (retyped) from(v value) retyped {
	return retyped{v.Owner, v.Label, strconv.Itoa(v.Amount), v.Ref, note, v.Padding}
}

func (v retyped) value() value {
	amount, _ := strconv.Atoi(v.Amount) // the model rejects the zero
	return value{v.Owner, v.Label, amount, v.Ref, note, v.Padding}
}

func convert[T variant[T]](v value) T {
	var zero T
	return zero.from(v)
}

// A shape makes actions, events and values with one variant.
type shape struct {
	compatible bool // it can read a stored value

	// These return a handler that has the variant as its result, or else as its input.
	action func(a *distgear.Action[value, value], result bool) action
	event  func(e *distgear.Event[value, value], result bool) event

	encode func(value) any
	decode func(into func(any) error) (value, error)

	progress     func(context.Context, value) error
	lastProgress func(context.Context) (_ value, found bool, _ error)
}

// shapes are by the kind of their edit.
var shapes = map[string]shape{
	"":        shapeOf[value](true),
	"added":   shapeOf[added](true),
	"removed": shapeOf[removed](true),
	"renamed": shapeOf[renamed](false),
	"tagged":  shapeOf[tagged](true),
	"retyped": shapeOf[retyped](false),
}

func shapeOf[T variant[T]](compatible bool) shape {
	return shape{
		compatible: compatible,
		action: func(a *distgear.Action[value, value], result bool) action {
			if result {
				return retypeAction[value, T](a)
			}
			return retypeAction[T, value](a)
		},
		event: func(e *distgear.Event[value, value], result bool) event {
			if result {
				return retypeEvent[value, T](e)
			}
			return retypeEvent[T, value](e)
		},
		encode: func(v value) any { return convert[T](v) },
		decode: func(into func(any) error) (value, error) {
			var v T
			err := into(&v)
			return v.value(), err
		},
		progress: func(ctx context.Context, v value) error { return distgear.Progress(ctx, convert[T](v)) },
		lastProgress: func(ctx context.Context) (value, bool, error) {
			var v T
			found, err := distgear.LastProgress(ctx, &v)
			return v.value(), found, err
		},
	}
}

// shapeAt returns the shape of a place in this version.
func (p *program) shapeAt(at place) shape {
	if p.reshaped == at {
		return shapes[p.shape]
	}
	return shapes[""]
}

// shapeFor returns the shape for an action or a flow, and whether it is that of the result.
func (p *program) shapeFor(name string) (s shape, result bool) {
	return p.shapeAt(place{name, p.reshaped.result}), p.reshaped.result
}

// A callee is an action or an event, whatever its types.
type callee struct {
	handler distgear.Handler
	run     func(ctx context.Context, r *distgear.Run, in value) (value, error)
	step    func(p *distgear.Plan, in value, after []distgear.Dep) step
}

type action struct {
	callee
	stepFunc func(p *distgear.Plan, in func() (value, error), after []distgear.Dep) step
	submit   func(ctx context.Context, ex *executor.Executor, in value, opts ...executor.TaskOption) (future, error)
}

type event struct {
	callee
	raise     func(ctx context.Context, n *distgear.Node, in value, opts ...distgear.RaiseOption) (future, error)
	raiseFrom func(ctx context.Context, r *distgear.Run, in value) (distgear.RunID, error)
}

// A future waits for the result of a run or a task.
type future func(context.Context) (value, error)

type step struct {
	dep    distgear.Dep
	pivot  func()
	result func() (value, error)
}

func stepOf[Out variant[Out]](s *distgear.Step[Out]) step {
	return step{s, func() { s.Pivot() }, func() (value, error) { return valueOf(s.Result()) }}
}

func valueOf[T variant[T]](v T, err error) (value, error) {
	if err != nil {
		return value{}, err
	}
	return v.value(), nil
}

func retypeAction[In variant[In], Out variant[Out]](like *distgear.Action[value, value]) action {
	a := &distgear.Action[In, Out]{
		Name: like.Name, Formerly: like.Formerly, Idempotent: like.Idempotent, Retries: like.Retries, Limits: like.Limits,
		Do: func(ctx context.Context, in In) (Out, error) {
			out, err := like.Do(ctx, in.value())
			return convert[Out](out), err
		},
		Undo: func(ctx context.Context, d distgear.Did[In, Out]) error {
			return like.Undo(ctx, distgear.Did[value, value]{In: d.In.value(), Out: d.Out.value(), Outcome: d.Outcome})
		},
	}

	return action{
		callee: callee{
			handler: a,
			run: func(ctx context.Context, r *distgear.Run, in value) (value, error) {
				return valueOf(a.Run(ctx, r, distgear.Any(), convert[In](in)))
			},
			step: func(p *distgear.Plan, in value, after []distgear.Dep) step {
				return stepOf(a.Step(p, distgear.Any(), convert[In](in), after...))
			},
		},
		stepFunc: func(p *distgear.Plan, compute func() (value, error), after []distgear.Dep) step {
			return stepOf(a.StepFunc(p, distgear.Any(), func() (In, error) {
				in, err := compute()
				return convert[In](in), err
			}, after...))
		},
		submit: func(ctx context.Context, ex *executor.Executor, in value, opts ...executor.TaskOption) (future, error) {
			f, err := executor.Submit(ctx, ex, a, convert[In](in), opts...)
			return func(ctx context.Context) (value, error) { return valueOf(awaitTask(ctx, ex, f)) }, err
		},
	}
}

// awaitTask waits for the end of a task. A future ends already when its task is parked.
func awaitTask[Out any](ctx context.Context, ex *executor.Executor, f *executor.Future[Out]) (Out, error) {
	for {
		out, err := f.Wait(ctx)
		if !errors.Is(err, executor.ErrParked) {
			return out, err
		}

		testkit.Elapse(500 * time.Millisecond)
		if again, err := executor.Find[Out](ctx, ex, f.ID()); err == nil {
			f = again
		} else if ctx.Err() != nil {
			return out, err
		}
	}
}

func retypeEvent[In variant[In], Out variant[Out]](like *distgear.Event[value, value]) event {
	e := &distgear.Event[In, Out]{
		Name: like.Name, Formerly: like.Formerly, Durable: true, KeepEffects: true,
		Version: like.Version, Rollback: like.Rollback, Timeout: like.Timeout, Limits: like.Limits,
		On: func(ctx context.Context, r *distgear.Run, in In) (Out, error) {
			out, err := like.On(ctx, r, in.value())
			return convert[Out](out), err
		},
	}

	return event{
		callee: callee{
			handler: e,
			run: func(ctx context.Context, r *distgear.Run, in value) (value, error) {
				return valueOf(e.Run(ctx, r, distgear.Any(), convert[In](in)))
			},
			step: func(p *distgear.Plan, in value, after []distgear.Dep) step {
				return stepOf(e.Step(p, distgear.Any(), convert[In](in), after...))
			},
		},
		raise: func(ctx context.Context, n *distgear.Node, in value, opts ...distgear.RaiseOption) (future, error) {
			f, err := e.Raise(ctx, n, convert[In](in), opts...)
			return func(ctx context.Context) (value, error) { return valueOf(f.Wait(ctx)) }, err
		},
		raiseFrom: func(ctx context.Context, r *distgear.Run, in value) (distgear.RunID, error) {
			return e.RaiseFrom(ctx, r, convert[In](in))
		},
	}
}
