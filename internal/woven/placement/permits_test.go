package placement

import "testing"

// queueAtSemaphore returns a process whose two running goroutines wait for permits, with 998 more that have not begun.
func queueAtSemaphore(model goroutine) (*process, *Site) {
	p, s := newProcess(2), new(Site)
	model.sleeps = true
	p.launch(s, 1000, model)
	for range p.started {
		s.BeginPermitWait()
	}
	return p, s
}

// lookFor lets time pass in slices. Each goroutine that starts meanwhile joins the queue.
func (p *process) lookFor(duration int64, s *Site, m Moment) {
	for end := p.now + duration; p.now < end; {
		before := len(p.started)
		p.after(timeSlice, m)
		for range p.started[before:] {
			s.BeginPermitWait()
		}
	}
}

func TestPermits_TheQueueGrowsSlowly(t *testing.T) {
	for _, c := range []struct {
		name     string
		duration int64
		isIdle   bool
		want     string
	}{
		{"a round trip", 200 * millisecond, true, "here:2"},
		{"a busy processor", 10_000 * millisecond, false, "here:22"},
		{"idle processors", 2000 * millisecond, true, "here:66"},
		{"holders that wait for the last goroutine", 8000 * millisecond, true, "here:1000"},
	} {
		p, s := queueAtSemaphore(heavy)
		p.lookFor(c.duration, s, Moment{SomeIdle: true, AllIdle: c.isIdle})
		if got := p.where(); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
		if p.wakesIdle {
			t.Errorf("%s: the process would be woken again immediately", c.name)
		}
	}
}

func TestPermits_ALockThatIsAwayStartsNoFlood(t *testing.T) {
	guest := heavy
	guest.guest, guest.sleeps, guest.awaitsLock = true, true, true
	p, s := newProcess(2), new(Site)
	p.launch(s, 1000, guest)

	for range 20 {
		p.after(timeSlice, Moment{SomeIdle: true, AllIdle: true})
	}
	if got, want := p.where(), "here:2"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestPermits_HoldNothingBackWithoutAReason(t *testing.T) {
	idle := Moment{SomeIdle: true}

	p, s := queueAtSemaphore(heavy)
	s.EndPermitWait()
	s.EndPermitWait()
	if p.after(timeSlice, idle); len(p.started) <= 2 {
		t.Errorf("after the queue's end: %s", p.where())
	}

	p, s = queueAtSemaphore(chatty)
	if p.lookFor(100*millisecond, s, idle); len(p.started) != 1000 {
		t.Errorf("goroutines that do not migrate: %s", p.where())
	}
}
