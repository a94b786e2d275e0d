// Package history records the operations of clients on an object, with the answers, and checks them
// against a model of the object. The usual check is linearizability: the operations could have
// happened one at a time. A model can require other properties as well.
//
//	h := history.New[history.RegisterIn, history.Value]()
//	err := h.Do(client, history.RegisterIn{Verb: history.Add, A: 1}, func() (history.Value, error) {
//		v, err := counter.Add(ctx, 1)
//		return history.Value{V: v}, err
//	})
//	history.Check(t, history.RegisterModel(), h)
//
// The package has models of locks, semaphores, registers and counters, maps and sets, queues,
// latches, barriers and unique numbers. A custom [Model] needs only one function.
//
// # Guarantees
//
// A history that [Check] rejects is wrong: the model allows no order of its operations, whenever
// and whether the unknown ones took effect. If a history passes, the object may still have a fault
// that this history does not show.
//
// # Failures
//
// A rejected history fails the test, and is saved as an HTML page. The checker is porcupine.
package history

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/distgear/distgear"
)

// An Op is one operation of a [History]: its client, input, answer and times.
type Op[In, Out any] struct {
	Client  int // a client does one operation at a time; a Model may treat it as a holder
	In      In
	Out     Out  // zero if Unknown
	Unknown bool // it may take effect at any time after Call, even after the call failed, or never

	Call, Return time.Duration // since the history began
}

// A History records the operations on one object as its clients saw them, for [Check]. It is safe
// for concurrent use.
type History[In, Out any] struct {
	began time.Time

	mu  sync.Mutex
	ops []*Op[In, Out]
}

// never is the Return of an operation that certainly did not take effect.
const never = time.Duration(-1)

// New returns an empty history whose clock starts now.
func New[In, Out any]() *History[In, Out] { return &History[In, Out]{began: time.Now()} }

// A Pending is an operation that has begun. It counts as unknown until Done or Never is called.
type Pending[In, Out any] struct {
	h  *History[In, Out]
	op *Op[In, Out]
}

// Begin records that an operation begins now.
func (h *History[In, Out]) Begin(client int, in In) Pending[In, Out] {
	op := &Op[In, Out]{Client: client, In: in, Unknown: true}

	h.mu.Lock()
	defer h.mu.Unlock()
	op.Call = time.Since(h.began)
	h.ops = append(h.ops, op)
	return Pending[In, Out]{h, op}
}

// Done records that the operation was answered.
func (p Pending[In, Out]) Done(out Out) {
	at := time.Since(p.h.began)
	p.h.mu.Lock()
	defer p.h.mu.Unlock()
	p.op.Out, p.op.Unknown, p.op.Return = out, false, at
}

// Unknown records that the operation ended with an unknown outcome.
func (p Pending[In, Out]) Unknown() {}

// Never records that the operation has not taken effect, and never will.
func (p Pending[In, Out]) Never() {
	p.h.mu.Lock()
	defer p.h.mu.Unlock()
	p.op.Return = never
}

// Do calls f, records the call as an operation, and returns f's error. A nil error means that the
// operation took effect. [distgear.ErrUnknown] or a context's error means that it may have, or may
// do so later. Any other error means that it did not. Use [History.Begin] for an object with
// different guarantees.
func (h *History[In, Out]) Do(client int, in In, f func() (Out, error)) error {
	p := h.Begin(client, in)
	out, err := f()

	switch {
	case err == nil:
		p.Done(out)
	case errors.Is(err, distgear.ErrUnknown), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		p.Unknown()
	default:
		p.Never()
	}
	return err
}

// Ops returns the operations that took effect or may have, sorted by Call.
func (h *History[In, Out]) Ops() []Op[In, Out] {
	h.mu.Lock()
	defer h.mu.Unlock()

	var ops []Op[In, Out]
	for _, op := range h.ops {
		if op.Return != never {
			ops = append(ops, *op)
		}
	}
	slices.SortStableFunc(ops, func(a, b Op[In, Out]) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

// A Model specifies the answers that an object with the state S may give. A history is linearizable
// if the model allows its operations in some sequence, with each one taking effect at an instant
// between its Call and its Return.
type Model[S, In, Out any] struct {
	// Init returns the initial state; nil means the zero S.
	Init func() S

	// Step returns the state after op, and whether op.Out is a valid answer in the state s. It must
	// not modify s. If Step is nil, only Audit is checked.
	//
	// For an Unknown op, Step returns the state that op would produce, or s if op could do nothing,
	// and always true. The checker covers the case that op never took effect by ordering it last.
	Step func(s S, op Op[In, Out]) (S, bool)

	// Key partitions a history into independent parts with separate states, which speeds up the
	// check; nil means one part.
	Key func(in In) string

	// Audit, if not nil, checks properties of the whole history other than linearizability.
	Audit func(ops []Op[In, Out]) error

	// Equal compares states. If it is nil, S must be comparable and == is used.
	Equal func(a, b S) bool
}

// checkTimeout limits Check. A search that does not end in seconds will not end in hours.
const checkTimeout = 30 * time.Second

// Check reports whether the model allows the history. If not, it fails the test, saves the history
// as an HTML page and as text, and logs the path: in t.ArtifactDir with `go test -artifacts`, and
// otherwise in a directory below [os.TempDir].
//
// The running time grows with the number of overlapping operations, at worst exponentially, so
// prefer many short histories to a long one. A history that cannot be decided in 30 s fails the
// test with a message that says so.
func Check[S, In, Out any](t testing.TB, m Model[S, In, Out], h *History[In, Out]) bool {
	t.Helper()
	ops := h.Ops()
	c := checker[S, In, Out]{m, ops}
	if m.Audit != nil {
		if err := m.Audit(ops); err != nil {
			t.Errorf("the history of %d operations is not right: %v\n%s", len(ops), err, c.writeReport(t, nil))
			return false
		}
	}

	if m.Step == nil || len(ops) == 0 {
		return true
	}
	model := c.model()
	result, info := porcupine.CheckOperationsVerbose(model, c.operations(), checkTimeout)
	switch result {
	case porcupine.Ok:
		return true
	case porcupine.Unknown:
		t.Errorf("the history of %d operations could not be checked in %v: make it shorter\n%s", len(ops), checkTimeout, c.writeReport(t, nil))
	case porcupine.Illegal:
		t.Errorf("the history of %d operations is not linearizable\n%s", len(ops), c.writeReport(t, &info))
	}
	return false
}

// checker adapts a history and its model to porcupine. An operation's input is its index in ops.
type checker[S, In, Out any] struct {
	m   Model[S, In, Out]
	ops []Op[In, Out]
}

func (c checker[S, In, Out]) model() porcupine.Model {
	m := porcupine.Model{
		Init: func() any {
			var s S
			if c.m.Init != nil {
				s = c.m.Init()
			}
			return s
		},
		Step: func(state, in, _ any) (bool, any) {
			if c.m.Step == nil {
				return true, state
			}
			s, ok := c.m.Step(state.(S), c.ops[in.(int)])
			return ok, s
		},
		DescribeOperation: func(in, _ any) string { return c.ops[in.(int)].describe() },
		DescribeState:     func(state any) string { return fmt.Sprintf("%+v", state) },
	}

	if c.m.Equal != nil {
		m.Equal = func(a, b any) bool { return c.m.Equal(a.(S), b.(S)) }
	}
	if c.m.Key != nil {
		m.Partition = func(all []porcupine.Operation) (parts [][]porcupine.Operation) {
			place := map[string]int{}
			for _, o := range all {
				k := c.m.Key(c.ops[o.Input.(int)].In)
				if _, ok := place[k]; !ok {
					place[k] = len(parts)
					parts = append(parts, nil)
				}
				parts[place[k]] = append(parts[place[k]], o)
			}
			return parts
		}
	}
	return m
}

// operations converts the history for porcupine. An unknown operation never returns, and porcupine's
// clients do one thing at a time, so the client continues under a new number.
func (c checker[S, In, Out]) operations() []porcupine.Operation {
	all := make([]porcupine.Operation, 0, len(c.ops))
	row, rows := map[int]int{}, 0
	for i, op := range c.ops {
		n, ok := row[op.Client]
		if !ok {
			n, rows = rows, rows+1
			row[op.Client] = n
		}

		o := porcupine.Operation{ClientId: n, Input: i, Call: int64(op.Call), Return: int64(op.Return)}
		if op.Unknown {
			o.Return = math.MaxInt64
			delete(row, op.Client)
		}
		all = append(all, o)
	}
	return all
}

func (op Op[In, Out]) describe() string {
	if op.Unknown {
		return fmt.Sprintf("%+v → ?", op.In)
	}
	return fmt.Sprintf("%+v → %+v", op.In, op.Out)
}

// writeReport saves the history as HTML and text, and returns a message with the path and an
// excerpt. With a nil info, the history is drawn as it was recorded.
func (c checker[S, In, Out]) writeReport(t testing.TB, info *porcupine.LinearizationInfo) string {
	var dir string
	if f := flag.Lookup("test.artifacts"); f != nil && f.Value.String() == "true" {
		dir = t.ArtifactDir()
	} else {
		var err error
		if dir, err = os.MkdirTemp("", "history-"); err != nil { //nolint:usetesting // it must outlive the test
			return err.Error()
		}
	}

	model, fits := c.model(), map[int]bool{}
	if info == nil {
		c.m.Step = nil // everything fits, so that it can be drawn
		model = c.model()
		_, all := porcupine.CheckOperationsVerbose(model, c.operations(), checkTimeout)
		info = &all
	}

	// An operation fits if it is in the longest linearization of its part.
	for _, part := range info.PartialLinearizationsOperations() {
		var longest []porcupine.Operation
		for _, some := range part {
			if len(some) > len(longest) {
				longest = some
			}
		}
		for _, o := range longest {
			fits[o.Input.(int)] = true
		}
	}

	var text strings.Builder
	first := -1
	for i, op := range c.ops {
		mark, end := ' ', "…"
		if !fits[i] {
			mark = '!'
			if first < 0 {
				first = i
			}
		}
		if !op.Unknown {
			end = fmt.Sprint(op.Return.Microseconds())
		}
		fmt.Fprintf(&text, "%c client %d, %d to %s µs: %s\n", mark, op.Client, op.Call.Microseconds(), end, op.describe())
	}

	page := filepath.Join(dir, "history.html")
	err := errors.Join(porcupine.VisualizePath(model, *info, page), os.WriteFile(filepath.Join(dir, "history.txt"), []byte(text.String()), 0o600))
	if err != nil {
		return err.Error()
	}

	// The cause is usually within this many lines of the first operation that does not fit.
	const around = 12
	lines := strings.Split(strings.TrimSuffix(text.String(), "\n"), "\n")
	from := max(0, first-around)
	return fmt.Sprintf("history: %s\nof it, where the first (!) does not fit:\n%s", page, strings.Join(lines[from:min(len(lines), max(0, first)+around)], "\n"))
}
