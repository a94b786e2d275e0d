package taskqueue

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/machine"
)

// A forest is a backlog of tasks that submit children and wait for them, with workers that are lost now and then.
// The value of a task is how many levels of children it has.
type forest struct {
	t      *testing.T
	random *rand.Rand
	m      *Machine[string]
	out    Out[string]
	limits Limits

	sessions    []machine.Session
	lastSession machine.Session
	lastRequest uint64
	running     []*forestAttempt
	ended       map[string]bool
}

type forestAttempt struct {
	Lease
	session  machine.Session
	id, key  string
	levels   int
	depth    uint8
	children []string // nil until they are submitted
	request  uint64   // of that submission, while it waits for room
}

const (
	forestRoots    = 40
	forestLevels   = 2
	forestSessions = 2
	forestSlots    = 2 // of each of the two parts of a session
)

func (f *forest) addWorker() {
	f.lastSession++
	f.sessions = append(f.sessions, f.lastSession)
	f.m.SetParts(&f.out, f.lastSession, []Part{{1, Offer{Slots: forestSlots}}, {2, Offer{Slots: forestSlots}}})
}

func (f *forest) submit(session machine.Session, opts SubmitOptions, key string, levels int, ids ...string) (waits bool) {
	var items []Item[string]
	for _, id := range ids {
		spec := Spec{ID: id, Kind: "k", Key: key, Idempotent: true, Priority: int8(f.random.IntN(2))}
		items = append(items, Item[string]{Task: &Task[string]{}, Spec: spec, Val: fmt.Sprint(levels)})
	}

	f.lastRequest++
	opts.Wait = true
	_, waits = f.m.Submit(&f.out, machine.Who{Session: session, Req: f.lastRequest}, opts, items)
	return waits
}

// advance lets an attempt take its next step, and reports whether it could.
func (f *forest) advance(a *forestAttempt) bool {
	switch {
	case a.levels > 0 && a.children == nil:
		for i := range 1 + f.random.IntN(3) {
			a.children = append(a.children, fmt.Sprint(a.id, "/", i))
		}
		if f.submit(a.session, SubmitOptions{Depth: Deeper(a.depth)}, a.key, a.levels-1, a.children...) {
			a.request = f.lastRequest
		}
		f.awaitChildren(a)
		f.m.SetCondition(a.session, LeaseCondition{a.Lease, WaitsHere})
		f.m.leaseReady(&f.out)
	case a.request != 0 || slices.ContainsFunc(a.children, func(id string) bool { return !f.ended[id] }):
		return false
	default:
		f.running = slices.DeleteFunc(f.running, func(o *forestAttempt) bool { return o == a })
		f.ended[a.id] = true
		f.m.HandleReports(&f.out, a.session, []Report[string]{{Lease: a.Lease, Outcome: OK}})
	}
	return true
}

func (f *forest) awaitChildren(a *forestAttempt) {
	for _, id := range a.children {
		if t := f.m.Find(id); t != nil {
			f.m.Deepen(&f.out, Deeper(a.depth), a.key, t)
		}
	}
}

func (f *forest) loseWorker() {
	f.applyEffects()
	lost := f.sessions[0]
	f.sessions = f.sessions[1:]
	f.running = slices.DeleteFunc(f.running, func(a *forestAttempt) bool { return a.session == lost })
	f.m.ExpireSession(&f.out, lost, "")
	f.addWorker()
}

func (f *forest) applyEffects() {
	for i := 0; i < len(f.out.Effects); i++ {
		switch e := f.out.Effects[i]; e.Code {
		case StartTask:
			t := e.Task
			f.running = append(f.running, &forestAttempt{Lease: e.Lease, session: e.To.Session, id: t.ID, key: t.Key(), levels: int(t.val[0] - '0'), depth: t.Depth()})
		case SubmissionAccepted:
			for _, a := range f.running {
				if a.request == e.To.Req {
					a.request = 0
					f.awaitChildren(a)
				}
			}
		}
	}
	f.out.Reset()
}

// checkLimits checks what counts against the limits: the tasks that do not wait, and of each key the roots.
func (f *forest) checkLimits() {
	busy, roots := 0, map[string]int{}
	for _, a := range f.running {
		if a.children == nil {
			busy++
		}
		if a.depth == 0 && a.key != "" {
			roots[a.key]++
		}
		if f.limits.KeyRunning > 0 && roots[a.key] > f.limits.KeyRunning {
			f.t.Fatalf("%d tasks of the key %s that nobody waits for run at once", roots[a.key], a.key)
		}
	}
	if busy > 2*forestSessions*forestSlots || f.limits.Running > 0 && busy > f.limits.Running {
		f.t.Fatalf("%d tasks are busy", busy)
	}
}

// TestNesting_RandomBacklogsEnd also checks that a restored machine is the same, and goes on with it.
func TestNesting_RandomBacklogsEnd(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 3))
			limits := Limits{Running: random.IntN(4), KeyRunning: random.IntN(2), Capacity: random.IntN(2) * 8, Sticky: random.IntN(3) == 0, MaxLosses: 1 + random.IntN(3)}
			f := &forest{t: t, random: random, m: New[string](limits, 0), limits: limits, ended: map[string]bool{}}
			f.m.UseDeployRules()
			f.m.SetKeyOrder(true)
			for i := range forestRoots {
				f.submit(1000, SubmitOptions{}, []string{"", "a", "b"}[random.IntN(3)], forestLevels, fmt.Sprint(i))
			}
			for range forestSessions {
				f.addWorker()
			}

			f.grow()
			d := f.m.dispatch
			if s := f.m.Stats(); s.Ready+s.Leased+s.Blocked > 0 || len(d.lent)+len(d.readyNested)+d.suspects > 0 {
				t.Fatalf("with %+v, nothing moves any more: %+v", limits, s)
			}
		})
	}
}

// grow advances the attempts in a random order until none can.
func (f *forest) grow() {
	var (
		frozen *Frozen[string]
		sink   partSink
		want   []byte
	)
	for moved := true; moved; {
		if f.random.IntN(40) == 0 {
			f.loseWorker()
		}
		f.applyEffects()
		f.m.EachUnfinished(func(t *Task[string]) {
			if t.State == Parked {
				_ = f.m.Retry(&f.out, t)
			}
		})
		f.applyEffects()
		f.checkLimits()

		switch {
		case frozen == nil && f.random.IntN(10) == 0:
			sink, want = partSink{}, snapshotOf(f.m)
			f.m = New[string](Limits{}, 0)
			if err := f.m.Restore(want, parseText); err != nil {
				f.t.Fatal(err)
			}
			f.m.SetKeyOrder(true)
			frozen = f.m.Freeze(&sink, appendString, func(b []byte, t *Task[string]) []byte { return append(b, t.ID...) })
		case frozen != nil && frozen.Next(500):
			if m, err := sink.thaw(); err != nil || !bytes.Equal(snapshotOf(m), want) {
				f.t.Fatal("a snapshot in parts is not the state at its beginning:", err)
			}
			frozen = nil
		}

		f.random.Shuffle(len(f.running), func(i, j int) { f.running[i], f.running[j] = f.running[j], f.running[i] })
		moved = slices.ContainsFunc(slices.Clone(f.running), f.advance)
	}
}
