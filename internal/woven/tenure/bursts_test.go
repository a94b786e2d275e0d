package tenure

import "testing"

func TestHaste_NeedsCostThatTimeDoesNotPayFor(t *testing.T) {
	for name, c := range map[string]struct {
		operations int
		gap, cost  int64
		want       bool
	}{
		"a cheap checkpoint in each millisecond": {100_000, millisecond, 2000, false},
		"a short row of cheap checkpoints":       {1000, 1000, 2000, false},
		"a long row of them":                     {5000, 1000, 2000, true},
		"a costly one in each job":               {5, 50 * millisecond, 2 * millisecond, true},
		"a costly one in each long job":          {100, 1000 * millisecond, 2 * millisecond, false},
	} {
		var h Haste
		var got bool
		for range c.operations {
			got = h.Spend(c.gap, c.cost)
		}
		if got != c.want {
			t.Errorf("%s: hasty is %v, want %v", name, got, c.want)
		}
	}
}

func TestHaste_EndsAfterACalmSecond(t *testing.T) {
	var h Haste
	if !h.Spend(1, 1000*millisecond) || h.Spend(1000*millisecond, 2000) {
		t.Error("a great cost must count at once, and not for long")
	}
}

func TestHaste_GivesUpAfterStallsInARow(t *testing.T) {
	var h Haste
	for _, worked := range []int64{2 * longStall, 0, 2 * longStall} {
		h.NoteAnswer(worked)
	}
	if h.HasGivenUp() {
		t.Error("it has given up after single stalls")
	}

	h.NoteAnswer(2 * longStall)
	h.NoteAnswer(0)
	if !h.HasGivenUp() {
		t.Error("it goes on after two stalls in a row")
	}
}

func TestHabit_ComesOfLongRows(t *testing.T) {
	for name, c := range map[string]struct {
		row        int // operations between two long computations
		gap        int64
		keepsToken bool
		want       bool
	}{
		"one lock for each job":      {1, 1000, true, false},
		"a few locks for each job":   {6, 1000, true, false},
		"a sweep":                    {100, 1000, true, true},
		"locks a millisecond apart":  {100, millisecond, true, false},
		"writes a millisecond apart": {100, millisecond, false, true},
	} {
		var h Habit
		for range 20 {
			for range c.row - 1 {
				h.NoteGap(c.gap, c.keepsToken)
			}
			h.NoteGap(100*millisecond, c.keepsToken)
		}
		if got := h.ExpectsMore(); got != c.want {
			t.Errorf("%s: it expects more: %v, want %v", name, got, c.want)
		}
	}
}

func TestOverdue_IsBrokenOffInTheEnd(t *testing.T) {
	const second = 1000 * millisecond
	for o, want := range map[Overdue]bool{
		{Waited: second / 2, Worked: second / 2, IsAwaited: true}: false,
		{Waited: 2 * second, Worked: second, IsAwaited: true}:     true,
		{Waited: 2 * second, Sleeps: true, IsAwaited: true}:       true,
		{Waited: 2 * second, IsAwaited: true}:                     false,
		{Waited: 9 * second, Worked: 9 * second}:                  false,
		{Waited: 11 * second}:                                     true,
	} {
		if got := o.MustBeBrokenOff(); got != want {
			t.Errorf("%+v: %v, want %v", o, got, want)
		}
	}
}

func TestSum_ThatLastsStaysSummedForLoads(t *testing.T) {
	var s Sum
	s.Become(8)
	s.Last()
	s.NoteOther()
	if width := s.EndTenure(Rivals{Load: true}); width != 8 {
		t.Errorf("the width is %d, want 8", width)
	}
}
