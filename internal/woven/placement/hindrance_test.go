package placement

import "testing"

func TestSite_Hindrance(t *testing.T) {
	for _, test := range []struct {
		name     string
		launched int
		model    goroutine
		isIdle   bool
		debt     int64
		want     Hindrance
	}{
		{"a single goroutine", 1, heavy, true, 0, TooFew},
		{"chatty ones, which never wait", 8, chatty, true, 0, ByVerdict},
		{"much data", 2, goroutine{measurement: heavy.measurement, cost: longestSaving}, true, 0, ByData},
		{"lost bets", 2, heavy, true, longestSaving, ByDebt},
		{"busy members", 2, heavy, false, 0, NoIdleness},
		{"none", 2, heavy, true, 0, Unknown},
	} {
		p, s := newProcess(1), new(Site)
		if p.ForeseeCost(s, test.debt); test.isIdle {
			p.NoteIdle(2, 1)
		}
		p.launch(s, test.launched, test.model)
		if p.after(probation, Moment{}); s.Hindrance() != test.want {
			t.Errorf("%s: the hindrance is %d, want %d", test.name, s.Hindrance(), test.want)
		}
	}
}

func TestSite_Hindrance_BlamesNoMemberThatWasIdle(t *testing.T) {
	p, s := newProcess(1), new(Site)
	p.NoteIdle(2, 1)
	if p.launch(s, 2, heavy); !s.Held || s.Hindrance() == NoIdleness {
		t.Errorf("before the first look the hindrance is %d, and Held is %v", s.Hindrance(), s.Held)
	}
}
