package placement

import (
	"slices"
	"testing"
)

func TestBalancer_BeginsLook(t *testing.T) {
	const first = 1000 * millisecond
	for _, test := range []struct {
		name    string
		between func(*Balancer)
		gap     int64
	}{
		{"nothing happens", func(*Balancer) {}, balanceEvery},
		{"a short search in vain", func(b *Balancer) { b.NoteVainSearch(first, millisecond) }, balanceEvery},
		{"a long one", func(b *Balancer) { b.NoteVainSearch(first, 10*millisecond) }, 640 * millisecond},
		{"a member becomes ready", (*Balancer).LookSoon, -first},
	} {
		var b Balancer
		began := b.BeginsLook(first)
		test.between(&b)
		early := b.BeginsLook(first + test.gap - 1)
		if inTime := b.BeginsLook(first + test.gap); !began || early || !inTime {
			t.Errorf("%s: looks at first: %v; too early: %v; in time: %v", test.name, began, early, inTime)
		}
	}
}

func TestBalancer_Vacant(t *testing.T) {
	var b Balancer
	for _, member := range []uint32{5, 3, 4, 4} {
		b.NoteVacancy(member)
	}
	b.Forget(3)
	b.Forget(9)
	if want := []uint32{5, 4}; !slices.Equal(b.Vacant(), want) {
		t.Errorf("the vacant processes are %v, want %v", b.Vacant(), want)
	}
}

func TestBalancer_AnIdleProcessGivesOnlyToNewcomers(t *testing.T) {
	var b Balancer
	b.NoteJoined(2)
	b.NoteJoined(3)
	b.Forget(2) // it gets a worker, which mostly sleeps
	b.NoteVacancy(2)
	b.NoteVacancy(3)

	for _, look := range []struct {
		now, idleTime int64 // ms
		want          []uint32
	}{
		{1000, 0, []uint32{3}},      // nothing is known yet
		{1200, 190, []uint32{3}},    // idle
		{1210, 190, []uint32{3}},    // a busy moment says nothing
		{1400, 200, []uint32{2, 3}}, // busy
		{1600, 300, []uint32{3}},    // half idle
	} {
		if b.NoteIdleTime(look.now*millisecond, look.idleTime*millisecond); !slices.Equal(b.TakersOfSpread(), look.want) {
			t.Errorf("at %d ms the takers are %v, want %v", look.now, b.TakersOfSpread(), look.want)
		}
	}
}

// indebted returns a site that owes two goroutines to the idle member 2.
func indebted() (*Placer, *Site) {
	pl, s := new(Placer), &Site{Live: 6, account: busy}
	pl.NoteIdle(2, 1)
	pl.Offer(twoProcessors{}, s, []uint32{2})
	return pl, s
}

func TestCreditor(t *testing.T) {
	pay := func(pl *Placer, s *Site) {
		pl.Pay(s, 2)
		pl.NoteIdle(2, 1)
	}
	attempt := func(n int) func(*Placer, *Site) {
		return func(pl *Placer, s *Site) {
			for range n {
				pl.Creditor(twoProcessors{}, s)
			}
		}
	}

	for _, test := range []struct {
		name     string
		change   func(*Placer, *Site)
		creditor uint32
		owes     bool
	}{
		{"an idle member", attempt(0), 2, true},
		{"that has got other work", func(pl *Placer, _ *Site) { pl.NoteIdle(2, 0) }, 0, true},
		{"that has just been paid", func(pl *Placer, s *Site) { pl.Pay(s, 2) }, 0, true},
		{"and is idle again", pay, 2, true},
		{"all is paid", func(pl *Placer, s *Site) { pay(pl, s); pay(pl, s) }, 0, false},
		{"a second offer replaces the first", func(pl *Placer, s *Site) { pl.Offer(twoProcessors{}, s, []uint32{2}); pay(pl, s); pay(pl, s) }, 0, false},
		{"another member is idle", func(pl *Placer, s *Site) {
			pl.NoteIdle(2, 0)
			pl.NoteIdle(3, 1)
			pl.Offer(twoProcessors{}, s, []uint32{3})
		}, 3, true},
		{"the last attempt", attempt(mostAttempts - 1), 2, true},
		{"too many attempts", attempt(mostAttempts), 0, false},
		{"a payment renews them", func(pl *Placer, s *Site) { attempt(mostAttempts)(pl, s); pay(pl, s) }, 2, true},
		{"none to spare any more", func(_ *Placer, s *Site) { s.Live = 2 }, 0, false},
		{"an anchor was found", func(_ *Placer, s *Site) { s.AtHome = true }, 0, false},
		{"cancelled", func(_ *Placer, s *Site) { s.CancelDebts() }, 0, false},
	} {
		pl, s := indebted()
		test.change(pl, s)
		if creditor := pl.Creditor(twoProcessors{}, s); creditor != test.creditor || s.OwesGoroutines() != test.owes {
			t.Errorf("%s: the creditor is %d and owes %v, want %d and %v", test.name, creditor, s.OwesGoroutines(), test.creditor, test.owes)
		}
	}
}

func TestSite_PaysOnlyWithWorkersOfAPool(t *testing.T) {
	_, s := indebted()
	young, old, withoutDebt := s.MayPayWith(poolCheckpoints-1), s.MayPayWith(poolCheckpoints), new(Site).MayPayWith(poolCheckpoints)
	if young || !old || withoutDebt {
		t.Errorf("pays with a young goroutine: %v; with an old one: %v; without a debt: %v", young, old, withoutDebt)
	}
}

func TestMayPayWith_ADisplacedWorkerLeavesAtItsFirstCheckpoint(t *testing.T) {
	s := &Site{owed: []goroutineDebt{{to: 2, goroutines: 2}}}
	if s.NoteDisplaced(); !s.MayPayWith(1) {
		t.Error("the displaced worker has to wait")
	}
	if new(Placer).Pay(s, 2); s.MayPayWith(1) {
		t.Error("a second worker need not wait")
	}
}
