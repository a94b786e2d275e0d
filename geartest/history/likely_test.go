package history

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// playOutages lets six clients use an object, calls times each, through two outages. In an outage a
// client loses the answers to up to lose operations, of which only the first may take effect.
func playOutages[In, Out any](r *rand.Rand, calls, lose int, ask func(r *rand.Rand, client int) In, o object[In, Out]) *History[In, Out] {
	var clients [6]struct {
		free         time.Duration // the return of its last operation
		calls        int
		lost, toLose int // in the latest outage
	}
	h := New[In, Out]()
	first, second := r.IntN(3*calls), 3*calls+r.IntN(3*calls)

	for i := 0; len(h.ops) < len(clients)*calls; i++ {
		if i == first || i == second {
			for c := range clients {
				clients[c].lost, clients[c].toLose = 0, 1+r.IntN(lose)
			}
		}
		now, id := time.Duration(i+1)*10, r.IntN(len(clients))
		c := &clients[id]
		if c.free >= now || c.calls == calls {
			continue
		}

		op := &Op[In, Out]{Client: id, In: ask(r, id), Call: max(c.free+1, now-time.Duration(r.IntN(100))), Return: now + time.Duration(r.IntN(60))}
		if op.Unknown = c.lost < c.toLose; !op.Unknown {
			op.Out, _ = o(id, op.In)
		} else if c.lost++; c.lost == 1 && r.IntN(2) == 0 {
			o(id, op.In)
		}
		c.free, c.calls = op.Return, c.calls+1
		h.ops = append(h.ops, op)
	}
	return h
}

// The search among all orders needs more than mostSteps for most of these histories.
func TestCheck_OutagesTakeFewSteps(t *testing.T) {
	const mostSteps = 1_000_000

	for seed := range uint64(40) {
		m, steps := QueueModel(3), 0
		step := m.Step
		m.Step = func(s Queues, op Op[QueueIn, Value]) (Queues, bool) {
			steps++
			return step(s, op)
		}

		h := playOutages(rand.New(rand.NewPCG(seed, 2)), 20, 3, askQueue, line("", 3))
		if !Check(t, m, h) || steps > mostSteps {
			t.Fatalf("seed %d: %d steps for a correct history", seed, steps)
		}
	}
}

// compareSearches checks that findLikelyOrder accepts the same histories as the search among all orders.
func compareSearches[S, In, Out any](t *testing.T, m Model[S, In, Out], ask func(r *rand.Rand, client int) In, build func() object[In, Out]) {
	t.Helper()
	verdicts := map[bool]int{}
	for seed := range uint64(100) {
		c := checker[S, In, Out]{m, play(rand.New(rand.NewPCG(seed, 3)), 90, 0.08, ask, build()).Ops()}
		if !c.hasUnknown() {
			continue
		}

		want := porcupine.CheckOperations(c.model(), c.operations())
		if got := c.findLikelyOrder(time.Now().Add(time.Hour)); got != want {
			t.Errorf("seed %d: an order was found: %v, want %v", seed, got, want)
		}
		verdicts[want]++
	}

	if verdicts[true] < 10 || verdicts[false] < 10 {
		t.Errorf("%d correct and %d wrong histories are too few", verdicts[true], verdicts[false])
	}
}

func TestFindLikelyOrder_AgreesWithFullSearch(t *testing.T) {
	askEntry := func(r *rand.Rand, _ int) RegisterIn {
		return RegisterIn{Key: string('a' + rune(r.IntN(2))), Verb: []RegisterVerb{Load, Store, Add, Delete}[r.IntN(4)], A: r.Int64N(4)}
	}
	compareSearches(t, MapModel(), askEntry, func() object[RegisterIn, Value] { return cell("loses a store", true) })
	compareSearches(t, QueueModel(3), askQueue, func() object[QueueIn, Value] { return line("loses an item", 3) })
}

// The same item is put twice, so the queue's hint that the unknown put took effect is wrong.
func TestCheck_AWrongHintRejectsNothing(t *testing.T) {
	type op = Op[QueueIn, Value]
	h := at(
		&op{Client: 0, In: QueueIn{Verb: Put, V: 7}, Out: Value{OK: true}, Call: 1, Return: 2},
		&op{Client: 1, In: QueueIn{Verb: Put, V: 7}, Unknown: true, Call: 3},
		&op{Client: 0, In: QueueIn{Verb: Take}, Out: Value{7, true}, Call: 4, Return: 5},
		&op{Client: 0, In: QueueIn{Verb: Len}, Call: 6, Return: 7},
	)

	if c := (checker[Queues, QueueIn, Value]{QueueModel(0), h.Ops()}); c.findLikelyOrder(time.Now().Add(time.Hour)) {
		t.Error("the hint did not exclude the only order")
	}
	Check(t, QueueModel(0), h)
}
