package taskqueue

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/test/testkit"
)

var (
	depth = flag.Int("depth", 6, "how many operations the histories of TestExhaustive have")
	seeds = flag.Int("seeds", testkit.Sized(40, 150), "how many histories TestRandom plays")
)

// modelOperation does something to a model. It must not keep parts of the model that it was made for: it is
// applied to clones.
type modelOperation func(x *model) error

// possibleOperations returns what can be done to a small model, of two tasks with one key and two workers.
func possibleOperations(x *model) (all []modelOperation) {
	add := func(op modelOperation) { all = append(all, op) }

	if i := len(x.tasks); i < 2 {
		spec := Spec{ID: fmt.Sprint("t", i), Kind: "k", Key: "x", Idempotent: i == 0, Retries: 1}
		add(func(x *model) error { return x.submit(9, true, spec) })
	}

	for s := machine.Session(1); s <= 2; s++ {
		w := x.workers[s]
		if w == nil {
			add(func(x *model) error { return x.setOffer(s, Offer{Slots: 1, Prefetch: int(s)}) })
			continue
		}
		if w.quiet {
			add(func(x *model) error { return x.markHeard(s) })
		} else {
			add(func(x *model) error { return x.markQuiet(s) })
		}
		add(func(x *model) error { return x.endSession(s, false) })
	}

	for _, t := range x.tasks {
		switch t.state {
		case Leased:
			lease, worker := t.currentLease(), t.worker
			for _, o := range []Outcome{OK, Clean, Dirty, Unknown} {
				add(func(x *model) error { return x.report(worker, lease, o, false) })
			}
			add(func(x *model) error { return x.returnLease(worker, lease) })
			if t.epoch > 1 {
				stale := Lease{Number: t.number, Epoch: t.epoch - 1}
				add(func(x *model) error { return x.report(worker, stale, OK, false) })
			}
		case Parked, Ended:
			add(func(x *model) error { return x.retry(x.findNumber(t.number)) })
		}
		if t.isUnfinished() {
			add(func(x *model) error { return x.cancel(x.findNumber(t.number)) })
		}
	}

	if due := x.m.Due(); due != 0 {
		add(func(x *model) error { return x.tick(due) })
	}
	return all
}

// TestExhaustive plays every history of a few operations.
func TestExhaustive(t *testing.T) {
	for _, l := range []Limits{{}, {KeyRunning: 1, Capacity: 1}, {Running: 1, Sticky: true, MaxLosses: 1}} {
		seen := map[[32]byte]bool{}
		var play func(x *model, left int)
		play = func(x *model, left int) {
			if left == 0 {
				return
			}
			for _, op := range possibleOperations(x) {
				next := x.clone()
				if err := op(next); err != nil {
					t.Fatalf("%+v: %v\n%s", l, err, next.history())
				}
				key := sha256.Sum256(append(snapshotOf(next.m), byte(left)))
				if !seen[key] {
					seen[key] = true
					play(next, left-1)
				}
			}
		}
		play(newModel(l), *depth)
		t.Logf("%+v: %d states", l, len(seen))
	}
}

// TestRandom plays long histories of many tasks, keys and workers. Now and then the machine is replaced by
// one that was read from its snapshot.
func TestRandom(t *testing.T) {
	first := testkit.Seed(t)
	for seed := first; seed < first+uint64(*seeds); seed++ {
		if err := playRandom(seed); err != nil {
			t.Fatalf("replay with DISTGEAR_SEED=%d and -seeds 1: %v", seed, err)
		}
	}
}

func playRandom(seed uint64) error {
	r := rand.New(rand.NewPCG(seed, 1))
	x := newModel(randomLimits(r))
	retain := r.IntN(3) == 0
	for i := range 300 {
		err := randomStep(x, r, i, retain)
		if err == nil && r.IntN(10) == 0 {
			err = x.replaceByRestored()
		}
		if err != nil {
			return fmt.Errorf("step %d: %w\n%s", i, err, x.history())
		}
	}
	if err := endAll(x); err != nil {
		return fmt.Errorf("at the end: %w\n%s", err, x.history())
	}
	return nil
}

func randomLimits(r *rand.Rand) (l Limits) {
	for _, p := range []*int{&l.Capacity, &l.Running, &l.KeyRunning, &l.MaxLosses} {
		if r.IntN(3) == 0 {
			*p = 1 + r.IntN(6)
		}
	}
	if r.IntN(4) == 0 {
		l.Rate = int64(1+r.IntN(100)) * 1000
		l.Burst = r.IntN(4)
	}
	if r.IntN(6) == 0 {
		l.KeyRate = int64(1+r.IntN(50)) * 1000
	}
	l.Sticky = r.IntN(4) == 0
	l.Retain = int64(r.IntN(2000))
	return l
}

// randomStep does the operation number i of a random history. retain says that some tasks have a Retain of
// their own.
func randomStep(x *model, r *rand.Rand, i int, retain bool) error {
	s := machine.Session(1 + r.IntN(4))
	leased, known := x.leased(), x.known()
	switch n := r.IntN(100); {
	case n < 30:
		specs := randomSpecs(x, r, i, retain)
		return x.submit(machine.Session(5+r.IntN(2)), r.IntN(3) > 0, specs...)
	case n < 45:
		kinds := [][]string{nil, {"a"}, {"b"}, {"a", "b"}}[r.IntN(4)]
		return x.setOffer(s, Offer{Slots: r.IntN(4), Prefetch: r.IntN(4), Kinds: kinds})
	case n < 70 && len(leased) > 0:
		return randomReport(x, r, s, leased[r.IntN(len(leased))])
	case n < 73:
		return x.endSession(s, r.IntN(2) == 0)
	case n < 76:
		return x.markQuiet(s)
	case n < 79:
		return x.markHeard(s)
	case n < 87 && len(known) > 0:
		t := known[r.IntN(len(known))]
		return []func(*modelTask) error{x.cancel, x.park, x.retry, x.retry}[r.IntN(4)](t)
	case n < 89:
		return x.setPaused(r.IntN(3) == 0)
	case n < 90:
		return x.configure(randomLimits(r))
	default:
		to := x.now + int64(r.IntN(200))
		x.m.Advance(to)
		return x.tick(to)
	}
}

// randomSpecs returns a few new tasks, and now and then one that is known already.
func randomSpecs(x *model, r *rand.Rand, i int, retain bool) (specs []Spec) {
	known := x.known()
	for j := range 1 + r.IntN(4) {
		s := Spec{ID: fmt.Sprint("t", i, "-", j), Kind: []string{"a", "b"}[r.IntN(2)], Key: []string{"", "", "x", "y", "z"}[r.IntN(5)], Retries: uint16(r.IntN(3))}
		s.Idempotent = s.Kind == "a" || r.IntN(3) == 0
		if r.IntN(4) == 0 {
			s.Priority = int8(r.IntN(3) - 1)
		}
		if r.IntN(6) == 0 {
			s.NotBefore = x.now + int64(r.IntN(500))
		}
		if r.IntN(6) == 0 {
			s.Deadline = x.now + int64(r.IntN(1000))
		}
		if retain && r.IntN(4) == 0 {
			s.Retain = int64(1 + r.IntN(3000))
		}
		if r.IntN(20) == 0 && len(known) > 0 {
			old := known[r.IntN(len(known))]
			s.ID, s.Kind = old.ID, old.Kind
		}
		if r.IntN(20) == 0 {
			s.ID = ""
		}
		specs = append(specs, s)
	}

	for j := range specs { // the model finds tasks by their ID, so each has one of its own
		for k := range j {
			if specs[k].ID == specs[j].ID {
				specs[j].ID += fmt.Sprint("+", j)
			}
		}
		if specs[j].ID == "" {
			specs[j].ID = fmt.Sprint("n", i, "-", j)
		}
	}
	return specs
}

// randomReport lets the worker of a leased task report it or return it, or other reports a task that it does
// not have.
func randomReport(x *model, r *rand.Rand, other machine.Session, t *modelTask) error {
	lease := t.currentLease()
	switch r.IntN(12) {
	case 0:
		return x.returnLease(t.worker, lease)
	case 1:
		return x.report(other, lease, OK, false)
	case 2:
		lease.Epoch--
		return x.report(t.worker, lease, OK, false)
	case 3, 4:
		return x.report(t.worker, lease, []Outcome{Clean, Dirty, Unknown, NeverRan}[r.IntN(4)], r.IntN(4) == 0)
	default:
		return x.report(t.worker, lease, OK, false)
	}
}

// endAll lets all tasks end. It returns an error if some never do.
func endAll(x *model) error {
	if err := x.setPaused(false); err != nil {
		return err
	}
	if err := x.setOffer(4, Offer{Slots: 3}); err != nil {
		return err
	}

	for range 20_000 {
		unfinished := 0
		for _, t := range x.tasks {
			if !t.isUnfinished() {
				continue
			}
			unfinished++
			var err error
			switch t.state {
			case Leased:
				err = x.report(t.worker, t.currentLease(), OK, false)
			case Parked:
				err = x.cancel(t)
			}
			if err != nil {
				return err
			}
		}
		if unfinished == 0 && len(x.waiting) == 0 {
			return nil
		}
		if due := x.m.Due(); due != 0 {
			if err := x.tick(due); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("some tasks never end: %+v", x.m.Stats())
}
