package heap

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The model has two processes and two objects with one pointer each, of which home has a finalizer for the
// first. A baton stands for all synchronisation: only its owner uses objects, so the program has no race.
var (
	baton = protocol.ID(protocol.Home, 0)
	nodes = [...]uint64{protocol.ID(protocol.Home, 1), protocol.ID(protocol.Home, groupSize)}
)

// A world is one state of the model. The heap passes through its stored form at every step.
type world struct {
	actors    [2]actor
	truth     map[uint64]uint64 // the pointers, as one process alone would have them
	moves     int               // that the program may still make
	finalizer bool              // is set, and has not run

	heap  *Machine
	store heaptest.Store
	flaw  func(*Machine) // breaks the heap before each commit
	path  []string
	err   error
}

type actor struct {
	heaptest.Copies
	roots         map[uint64]bool
	inbox, outbox []string
	surveys       int // that it may still begin
	surveying     bool
	mayReport     bool
	dead          bool
}

func (w *world) Deliver(to uint32, frame []byte, _ bool) {
	var m protocol.Message
	if !m.Parse(frame) {
		return
	}
	w.actors[to-1].inbox = append(w.actors[to-1].inbox, string(m.Body))
}

func (*world) Dropped(uint32, uint64) {}
func (*world) Freed(uint64)           {}

func (w *world) configure(slice int) {
	w.heap.Configure(Config{Slice: slice, Store: func() Store { return w.store }})
}

// newWorld begins with a cycle of the two objects, which both processes hold.
func newWorld(finalizer bool, rootsOfHome, rootsOfMember []uint64) *world {
	w := &world{store: heaptest.Store{}, truth: map[uint64]uint64{}, finalizer: finalizer}
	w.heap = New(w)
	for i := range w.actors {
		w.heap.Join(uint32(i + 1))
		w.actors[i].roots = map[uint64]bool{}
	}

	home := &w.actors[0]
	w.change(home, heaptest.Records{}.Declare(baton, protocol.Mixed, 8).Declare(nodes[0], protocol.Mixed, 8).Declare(nodes[1], protocol.Mixed, 8))
	w.point(home, nodes[0], nodes[1])
	w.point(home, nodes[1], nodes[0])
	home.send(heaptest.Records{}.Name(2, nodes[0]).Name(2, baton))
	w.quiesce()

	for i, roots := range [][]uint64{rootsOfHome, rootsOfMember} {
		clear(w.actors[i].roots)
		for _, id := range roots {
			w.actors[i].roots[id] = true
		}
	}
	return w
}

func (w *world) clone() *world {
	c := *w
	c.store, c.truth, c.path = maps.Clone(w.store), maps.Clone(w.truth), slices.Clip(w.path)
	c.heap, c.err = Restore(w.heap.AppendBinary(nil), &c)
	for i := range c.actors {
		a := &c.actors[i]
		a.roots, a.inbox, a.outbox = maps.Clone(a.roots), slices.Clip(a.inbox), slices.Clip(a.outbox)
		a.Objects, a.Leaving = maps.Clone(a.Objects), maps.Clone(a.Leaving)
		for id, o := range a.Objects {
			a.Objects[id] = &heaptest.Copy{Numbers: o.Numbers, Pointers: maps.Clone(o.Pointers)}
		}
		for kind, ids := range a.Leaving {
			a.Leaving[kind] = slices.Clip(ids)
		}
	}
	return &c
}

// key is equal for worlds that behave alike. It leaves the store complete.
func (w *world) key() [sha256.Size]byte {
	c := &w.heap.collector
	c.work, c.credit, c.orphaned = 0, 0, min(c.orphaned, 1)
	w.configure(0)
	w.heap.Save()

	b := fmt.Append(w.heap.AppendBinary(nil), w.moves, w.finalizer)
	for _, l := range append(w.heap.lists(), &w.heap.process(1).named) {
		b = append(b, w.store[pageKey{l.space, 0}.String()][:8*l.length]...)
	}
	if p := w.heap.live(2); p != nil {
		b = append(b, w.store[pageKey{p.named.space, 0}.String()][:8*p.named.length]...)
	}
	for _, id := range nodes {
		b = fmt.Append(b, w.store[groupKey(id).String()], w.truth[id])
	}
	for i := range w.actors {
		a := &w.actors[i]
		b = fmt.Append(b, a.inbox, a.outbox, a.surveys, a.surveying, a.mayReport, a.dead, a.Leaving, a.roots[baton])
		for _, id := range nodes {
			b = fmt.Append(b, a.roots[id], a.Objects[id] != nil, a.pointerOf(id))
		}
	}
	return sha256.Sum256(b)
}

func (w *world) failf(format string, args ...any) {
	w.err = errors.Join(w.err, fmt.Errorf(format, args...))
}

func (a *actor) send(r heaptest.Records) { a.outbox = append(a.outbox, string(r.Commit().Body)) }

func (w *world) change(a *actor, r heaptest.Records) {
	w.err = errors.Join(w.err, a.Apply(r.Commit().Body))
	a.send(r)
}

func (w *world) point(a *actor, from, to uint64) {
	w.truth[from] = to
	w.change(a, heaptest.Records{}.Change(from, heaptest.Pointer(0, to)))
}

func (a *actor) pointerOf(id uint64) uint64 {
	if o := a.Objects[id]; o != nil {
		return o.Pointers[0]
	}
	return 0
}

func (a *actor) reaches(id uint64) bool {
	return a.roots[id] || slices.ContainsFunc(nodes[:], func(from uint64) bool { return a.roots[from] && a.pointerOf(from) == id })
}

func (a *actor) beginSurvey() {
	a.surveying = true
	a.send(heaptest.Records{protocol.RecordSurvey})
}

func (w *world) report(i int) {
	a, r := &w.actors[i], heaptest.Records{}
	for _, id := range nodes {
		switch {
		case a.Objects[id] == nil || a.reaches(id):
		case i == 0 && id == nodes[0] && w.finalizer:
			r = r.About(protocol.RecordKept, id)
		default:
			r = r.About(protocol.RecordUnreached, id)
		}
	}
	a.mayReport = false
	a.send(append(r, protocol.RecordDrop, protocol.DropUrgent))
}

func (w *world) receive(i int) {
	a := &w.actors[i]
	target := a.pointerOf(nodes[0])
	w.err = errors.Join(w.err, a.Apply([]byte(a.inbox[0])))
	a.inbox = a.inbox[1:]

	for _, id := range a.Named {
		a.roots[id] = true
	}
	a.mayReport = a.mayReport || slices.Contains(a.Answers, protocol.RecordSurvey)
	a.surveying = a.surveying && !slices.Contains(a.Answers, protocol.RecordDropEnd)

	if i == 0 && w.finalizer && slices.Contains(a.Gone, nodes[0]) {
		if w.finalizer = false; w.actors[1].roots[nodes[0]] || target != w.truth[nodes[0]] {
			w.failf("the finalizer runs too early")
		}
		a.roots[target] = a.Objects[target] != nil // the finalizer brings back what its object leads to
	}
	a.Named, a.Answers, a.Gone = nil, nil, nil
}

func (w *world) atHub(slice int, work func()) {
	w.configure(slice)
	w.heap.BeginSlice()
	work()
	w.heap.Advance()
	w.heap.EndSlice()
	w.err = errors.Join(w.err, w.heap.Err())
}

func (w *world) commit(i int) {
	a := &w.actors[i]
	w.atHub(0, func() {
		if w.flaw != nil {
			w.flaw(w.heap)
		}
		w.heap.Commit(uint32(i+1), []byte(a.outbox[0]))
	})
	a.outbox = a.outbox[1:]
}

func (w *world) collect() { w.atHub(1, func() { w.heap.Collect(true) }) }

// A step leads from one world to another.
type step struct {
	name string
	take func(*world)
}

func (w *world) stepsOfSystem() (steps []step) {
	for i, name := range []string{"home", "the member"} {
		a := &w.actors[i]
		if len(a.outbox) > 0 {
			steps = append(steps, step{"the hub hears " + name, func(w *world) { w.commit(i) }})
		}
		if len(a.inbox) > 0 {
			steps = append(steps, step{name + " hears the hub", func(w *world) { w.receive(i) }})
		}
		if a.mayReport {
			steps = append(steps, step{name + " reports", func(w *world) { w.report(i) }})
		}
	}
	if w.heap.Collecting() {
		steps = append(steps, step{"the hub collects", (*world).collect})
	}
	return steps
}

func (w *world) stepsOfProgram(i int) (steps []step) {
	a := &w.actors[i]
	if a.surveys > 0 && !a.surveying {
		steps = append(steps, step{fmt.Sprint(i+1, " surveys"), func(w *world) {
			w.actors[i].surveys--
			w.actors[i].beginSurvey()
		}})
	}
	if w.moves == 0 || a.dead {
		return steps
	}

	move := func(name string, id uint64, take func(*world, *actor)) {
		steps = append(steps, step{fmt.Sprintf("%d %s %#x", i+1, name, id), func(w *world) {
			w.moves--
			take(w, &w.actors[i])
		}})
	}
	if i != 0 && len(a.outbox) == 0 {
		move("dies", 0, func(w *world, a *actor) {
			*a = actor{dead: true}
			w.atHub(0, func() { w.heap.Lose(2); w.heap.Hurry() })
		})
	}
	for _, id := range nodes {
		if a.roots[id] {
			move("forgets", id, func(_ *world, a *actor) { delete(a.roots, id) })
		}
		if !a.roots[baton] || !a.reaches(id) {
			continue
		}
		move("hands over", id, func(_ *world, a *actor) {
			clear(a.roots)
			a.send(heaptest.Records{}.Name(uint32(2-i), id).Name(uint32(2-i), baton))
		})
		move("cuts out", id, func(w *world, a *actor) {
			a.roots = map[uint64]bool{baton: true, id: true}
			w.point(a, id, 0)
		})
	}
	return steps
}

// check holds that a process has what it reaches, and with the baton sees the truth.
func (w *world) check() {
	for i := range w.actors {
		for _, id := range nodes {
			switch a := &w.actors[i]; {
			case !a.reaches(id):
			case a.Objects[id] == nil:
				w.failf("process %d reaches %#x, and has no copy", i+1, id)
			case a.roots[baton] && a.pointerOf(id) != w.truth[id]:
				w.failf("process %d has missed a change of %#x", i+1, id)
			}
		}
	}
}

func (w *world) quiesce() {
	for steps := w.stepsOfSystem(); len(steps) > 0 && w.err == nil; steps = w.stepsOfSystem() {
		steps[0].take(w)
	}
}

// checkAllIsFreed lets the program forget everything, once before the finalizer and once after it.
func (w *world) checkAllIsFreed() {
	for range 2 {
		for i := range w.actors {
			if a := &w.actors[i]; !a.dead {
				clear(a.roots)
				a.beginSurvey()
				w.quiesce()
			}
		}
	}
	if left := w.heap.Usage().Objects - 1; left != 0 || w.finalizer {
		w.failf("%d objects are left beside the baton; the finalizer is pending: %v", left, w.finalizer)
	}
}

// explore visits all worlds that follow from one, and returns the first fault.
func explore(w *world, seen map[[sha256.Size]byte]bool) error {
	if w.check(); w.err == nil {
		key := w.key()
		if seen[key] {
			return nil
		}
		seen[key] = true

		steps := slices.Concat(w.stepsOfSystem(), w.stepsOfProgram(0), w.stepsOfProgram(1))
		for _, s := range steps {
			next := w.clone()
			next.path = append(next.path, s.name)
			s.take(next)
			if err := explore(next, seen); err != nil {
				return err
			}
		}
		if len(steps) == 0 {
			w.checkAllIsFreed()
		}
	}

	if w.err != nil {
		return fmt.Errorf("%w, after:\n\t%s", w.err, strings.Join(w.path, "\n\t"))
	}
	return nil
}

func exploreAll(moves int, flaw func(*Machine)) (worlds int, err error) {
	seen := map[[sha256.Size]byte]bool{}
	for _, finalizer := range []bool{true, false} {
		w := newWorld(finalizer, nil, []uint64{baton, nodes[0]})
		w.moves, w.flaw = moves, flaw
		w.actors[0].surveys, w.actors[1].surveys = 2, 1
		if err := explore(w, seen); err != nil {
			return len(seen), err
		}
	}
	return len(seen), nil
}

// In every order of messages, surveys, steps of the collector and a death, a process has an up-to-date copy
// of all that it reaches, a finalizer runs no earlier than it may, and all garbage is freed in the end.
func TestExhaustive(t *testing.T) {
	worlds, err := exploreAll(testkit.Sized(2, 3), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d states", worlds)
}

func TestExhaustive_FailsWithoutAStep(t *testing.T) {
	for name, flaw := range map[string]func(*Machine){
		"names on their way are not spared": func(h *Machine) { h.process(1).named.cut(0) },
		"a survey counts after a finalizer": func(h *Machine) { h.process(1).outdated = false },
	} {
		if _, err := exploreAll(1, flaw); err == nil {
			t.Errorf("the model finds no fault if %s", name)
		}
	}
}
