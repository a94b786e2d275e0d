package status

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

func codesOf(h *Health) string {
	var codes []string
	for _, f := range h.Findings {
		codes = append(codes, f.Code+"!")
	}
	for _, f := range h.Notes {
		codes = append(codes, f.Code)
	}
	return strings.Join(codes, " ")
}

func TestHealth_OnlyProblemsAreFindings(t *testing.T) {
	now := time.Unix(1e9, 0)
	crash := func(started, ended time.Duration) CopyEnd {
		return CopyEnd{CopyIdentity: CopyIdentity{Started: now.Add(-started)}, At: now.Add(-ended), How: Lost}
	}
	inRoles := func(roles ...string) (copies []Copy) {
		for _, role := range roles {
			copies = append(copies, Copy{Role: role})
		}
		return copies
	}
	waits := func(milliseconds int64) []LongLock {
		return []LongLock{{For: 3600e3, Waiting: 1, Waiters: []LockWaiter{{For: milliseconds}}}}
	}

	const minute, day = time.Minute, 24 * time.Hour
	serves, crashed := inRoles(Serving), []CopyEnd{crash(day, minute)}
	stopped := []CopyEnd{{At: now.Add(-minute), Orderly: true}, crash(day, 2*minute)}

	for name, c := range map[string]struct {
		state StateCopies
		want  string
	}{
		"healthy":                {StateCopies{Copies: serves}, ""},
		"held without waiters":   {StateCopies{Copies: serves, Held: []LongLock{{For: 3600e3}}}, ""},
		"a waiter has just come": {StateCopies{Copies: serves, Held: waits(9e3)}, ""},
		"stuck":                  {StateCopies{Copies: serves, Held: waits(15e3)}, "stuck-lock!"},
		"an older build waits":   {StateCopies{Copies: serves, Held: waits(0)}, "stuck-lock!"},
		"a frozen copy waits":    {StateCopies{Copies: []Copy{{Role: Serving, Silent: 20e3}}, Held: waits(21e3)}, ""},

		"restarts at the longest delay": {StateCopies{Copies: serves, Ends: []CopyEnd{crash(5*minute, 5*minute), crash(11*minute, 11*minute), crash(day, 17*minute)}}, "crashing!"},
		"crashes that are over":         {StateCopies{Copies: serves, Ends: []CopyEnd{crash(16*minute, 16*minute), crash(17*minute, 17*minute), crash(day, 18*minute)}}, ""},
		"a machine has failed":          {StateCopies{Copies: serves, Ends: []CopyEnd{crash(day, minute), crash(day, minute), crash(day, minute)}}, ""},

		"imported":               {StateCopies{}, "no-copy"},
		"stopped":                {StateCopies{Ends: stopped}, "no-copy"},
		"has just crashed":       {StateCopies{Ends: []CopyEnd{crash(day, time.Second)}}, "no-copy"},
		"is not replaced":        {StateCopies{Ends: crashed}, "no-copy!"},
		"was killed an hour ago": {StateCopies{Ends: []CopyEnd{crash(day, time.Hour)}}, "no-copy"},
		"a handover":             {StateCopies{WantsStandby: true, Copies: inRoles(Retired, Joining), Ends: crashed}, "no-copy"},
		"the only copy":          {StateCopies{WantsStandby: true, Copies: inRoles(Active)}, "lone-copy"},
		"its standby is lost":    {StateCopies{WantsStandby: true, Copies: inRoles(Active), Ends: crashed}, "lone-copy!"},
		"a standby starts":       {StateCopies{WantsStandby: true, Copies: inRoles(Active, Joining), Ends: crashed}, "lone-copy"},
	} {
		var h Health
		c.state.Exists = true
		if h.Add(now, &c.state, State{}, 0); codesOf(&h) != c.want {
			t.Errorf("%s: got %q, want %q", name, codesOf(&h), c.want)
		}
	}
}

func TestHealth_MissesTheCopyOfAStateWithoutRoots(t *testing.T) {
	var h Health
	now := time.Unix(1e9, 0)
	for _, isOrderly := range []bool{true, false} {
		h.Add(now, &StateCopies{Ends: []CopyEnd{{At: now.Add(-time.Minute), Orderly: isOrderly}}}, State{}, 0)
	}
	if codesOf(&h) != "no-copy!" {
		t.Errorf("got %q", codesOf(&h))
	}
}

func TestHealth_SlownessMustLast(t *testing.T) {
	s := newCopyScene()
	s.attach(1)
	for _, step := range []struct {
		report  CopyReport
		seconds int
		want    string
	}{
		{CopyReport{Confirm: 5 * time.Second}, 10, "slow"},
		{CopyReport{Confirm: time.Millisecond}, 40, ""},
		{CopyReport{Confirm: time.Second}, 20, "slow"},
		{CopyReport{Unconfirmed: time.Second}, 20, "slow!"},
	} {
		for range step.seconds {
			s.report(1, step.report)
			s.pass(1)
		}

		var h Health
		if h.Add(s.now, s.describe(nil), State{}, 0); codesOf(&h) != step.want {
			t.Errorf("after %+v: got %q", step, codesOf(&h))
		}
	}
}

func TestHealth_BlamesTheLastOfAChain(t *testing.T) {
	var h Health
	h.Add(time.Unix(1e9, 0), &StateCopies{
		Name:   "a; b",
		Copies: []Copy{{CopyIdentity: CopyIdentity{Process: 1, Name: "victim"}}, {CopyIdentity: CopyIdentity{Process: 2, Name: "culprit"}}},
		Held: []LongLock{
			{ID: "outer", Holders: []LockHolder{{Process: 1, WaitsFor: "inner"}}, Waiters: []LockWaiter{{For: 20e3}}},
			{ID: "inner", Holders: []LockHolder{{Process: 2}}},
		},
	}, State{}, 0)

	if do := h.Findings[0].Do; !strings.HasPrefix(do, "kill the copy culprit,") || !strings.Contains(do, "state locks NAME --held") {
		t.Errorf("the advice is %q", do)
	}
}

// The notes of many idle states must not crowd out a problem of the last one.
func TestHealth_FitsIntoAMessage(t *testing.T) {
	var h Health
	for i := range 5000 {
		h.Add(time.Unix(1e9, 0), &StateCopies{Name: fmt.Sprintf("%0255d", i), Exists: true}, State{}, 0)
	}
	h.Add(time.Unix(1e9, 0), &StateCopies{Held: []LongLock{{Waiters: []LockWaiter{{For: 20e3}}}}}, State{}, 0)

	if encoded, _ := json.Marshal(h); len(encoded) > 700<<10 || !h.More || len(h.Findings) != 1 {
		t.Errorf("%d bytes, %d findings, more: %v", len(encoded), len(h.Findings), h.More)
	}
}

func TestHealth_TheNumberOfAnOlderCopyIsNoProcessID(t *testing.T) {
	older := (&AttachedCopy{Process: 2, Build: "8ac3d911"}).identity()
	if text := older.describe(); !strings.Contains(text, "not its process ID") || !strings.Contains(text, older.Build) {
		t.Errorf("the copy is described as: %s", text)
	}
}
