package history

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// checkTimeout limits Check. A search that does not end in seconds will not end in hours.
const checkTimeout = 30 * time.Second

// Check reports whether the model allows the history. If not, it fails the test, saves the history
// as an HTML page and as text, and logs the path: in t.ArtifactDir with `go test -artifacts`, and
// otherwise in a directory below [os.TempDir].
//
// The running time grows with the number of overlapping operations, at worst exponentially, so
// prefer many short histories to a long one. An unknown operation overlaps all later ones, but in a
// correct history it costs little unless it took effect. A history that cannot be decided in 30 s
// fails the test with a message that says so.
func Check[S, In, Out any](t testing.TB, m Model[S, In, Out], h *History[In, Out]) bool {
	t.Helper()
	ops := h.Ops()
	c := checker[S, In, Out]{m, ops}
	if m.Audit != nil {
		if err := m.Audit(ops); err != nil {
			t.Errorf("the history of %d operations is invalid: %v\n%s", len(ops), err, c.writeReport(t, nil))
			return false
		}
	}

	if m.Step == nil || len(ops) == 0 {
		return true
	}
	switch result, info := c.decide(checkTimeout); result {
	case porcupine.Ok:
		return true
	case porcupine.Unknown:
		t.Errorf("the history of %d operations could not be checked in %v: make it shorter\n%s", len(ops), checkTimeout, c.writeReport(t, &info))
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

// decide searches for an order of the operations that the model allows: among the likely orders for
// up to two thirds of the time, and then among all. Only the second search can reject a history.
func (c checker[S, In, Out]) decide(timeout time.Duration) (porcupine.CheckResult, porcupine.LinearizationInfo) {
	deadline := time.Now().Add(timeout)
	if c.findLikelyOrder(deadline.Add(-timeout / 3)) {
		return porcupine.Ok, porcupine.LinearizationInfo{}
	}
	return porcupine.CheckOperationsVerbose(c.model(), c.operations(), timeLeft(deadline))
}

// timeLeft returns a timeout for porcupine, to which zero would mean none.
func timeLeft(deadline time.Time) time.Duration { return max(1, time.Until(deadline)) }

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
		Equal:             func(a, b any) bool { return a == b },
		DescribeOperation: func(in, _ any) string { return c.ops[in.(int)].describe() },
		DescribeState:     func(state any) string { return fmt.Sprintf("%+v", state) },
	}

	if c.m.Equal != nil {
		m.Equal = func(a, b any) bool { return c.m.Equal(a.(S), b.(S)) }
	}
	if c.m.Hash != nil {
		m.Hash = func(state any) uint64 { return c.m.Hash(state.(S)) }
	}
	if c.m.Key != nil {
		m.Partition = c.partition
	}
	return m
}

// partition splits the operations by the model's Key, and keeps their order.
func (c checker[S, In, Out]) partition(all []porcupine.Operation) (parts [][]porcupine.Operation) {
	if c.m.Key == nil {
		return [][]porcupine.Operation{all}
	}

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
