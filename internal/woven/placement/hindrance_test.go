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

func TestHardlyWorks(t *testing.T) {
	for name, test := range map[string]struct {
		started       int
		work, elapsed int64 // in milliseconds
		want          bool
	}{
		"short run":     {1, 1, 2, true},
		"long sleeps":   {6, 40, 60_000, true},
		"busy":          {6, 40, 100, false},
		"idle server":   {6, 2000, 3_600_000, false},
		"sampled flood": {floodSize + 1, 4, 100, false},
	} {
		s := Site{started: test.started}
		if got := s.HardlyWorks(test.work*millisecond, test.elapsed*millisecond); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestMigrationMatters(t *testing.T) {
	for name, test := range map[string]struct {
		spread        bool
		cost, elapsed int64 // in milliseconds
		want          bool
	}{
		"cheap":              {false, 20, 3000, false},
		"much of the run":    {false, 300, 3000, true},
		"spread by the user": {true, 20, 3000, true},
	} {
		s := Site{Spread: test.spread}
		if got := s.MigrationMatters(test.cost*millisecond, test.elapsed*millisecond); got != test.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
