package tenure_test

import (
	"testing"

	"github.com/distgear/distgear/internal/woven/tenure"
)

const (
	quick = tenure.QuickGap
	slow  = tenure.QuickGap + 1
)

// A process calls the package as a woven process does, with a clock that the test moves.
type process struct {
	tenure.Process
	now int64
}

func newProcess() *process { return &process{now: 1e9} }

func (p *process) grant(waiters int) *tenure.Token {
	token := new(tenure.Token)
	p.NoteGrant(token, p.now, waiters)
	return token
}

func (p *process) attempt(token *tenure.Token) {
	if p.Measures(token) {
		p.NoteAttempt(token, p.now)
	}
}

// use uses a contended token after each of the gaps.
func (p *process) use(token *tenure.Token, gaps ...int64) {
	for _, gap := range gaps {
		p.now += gap
		p.attempt(token)
		p.NoteEndOfUse(token, p.now)
	}
}

func (p *process) stays(token *tenure.Token) bool {
	_, stays := p.Stays(token, p.now, false)
	return stays
}

func TestStays_OnlyAfterThreeQuickGapsInARow(t *testing.T) {
	for _, test := range []struct {
		name            string
		gaps            []int64 // after the first use
		inStreak, stays bool
	}{
		{"one use", nil, false, false},
		{"one quick gap", []int64{quick}, true, false},
		{"two quick gaps", []int64{quick, quick}, true, false},
		{"three quick gaps", []int64{quick, quick, quick}, true, true},
		{"slow gaps", []int64{slow, slow, slow, slow}, false, false},
		{"a slow gap ends the streak", []int64{quick, quick, quick, slow}, false, false},
		{"a slow gap divides two streaks", []int64{quick, quick, slow, quick, quick}, true, false},
		{"a new streak", []int64{slow, quick, quick, quick}, true, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := newProcess()
			token := p.grant(1)
			p.use(token, 0)
			p.use(token, test.gaps...)

			if got := token.InStreak(); got != test.inStreak {
				t.Errorf("InStreak = %v, want %v", got, test.inStreak)
			}
			if got := p.stays(token); got != test.stays {
				t.Errorf("Stays = %v, want %v", got, test.stays)
			}
		})
	}
}

func TestStays_ForOneTenureUnlessTheProcessIsIdle(t *testing.T) {
	p := newProcess()
	token := p.grant(1)
	want := p.now + tenure.Length
	p.use(token, 0, quick, quick, quick)

	if end, stays := p.Stays(token, want-1, false); !stays || end != want {
		t.Errorf("just before the end, Stays = %d, %v; want %d, true", end, stays, want)
	}
	if _, stays := p.Stays(token, want, false); stays {
		t.Error("the token stays at the end of its tenure")
	}
	if _, stays := p.Stays(token, p.now, true); stays {
		t.Error("the token stays in an idle process")
	}
}

// Two processes may each hold a token that the other one needs, while further tokens keep arriving.
func TestStays_OtherGrantsExtendTheTenureUpToLongest(t *testing.T) {
	p := newProcess()
	token := p.grant(1)
	grantedAt := p.now
	p.use(token, 0, quick, quick, quick)

	for p.stays(token) && p.now-grantedAt <= 2*tenure.Longest {
		p.use(token, quick)
		p.grant(1)
	}
	if stayed := p.now - grantedAt; stayed != tenure.Longest {
		t.Errorf("the token stayed for %d ns, want %d", stayed, tenure.Longest)
	}
}

// Each use is quick, but no token is used twice: only the pace of the whole process shows a loop.
func TestBusy_AllTokensAfterAStreakOverAnyOfThem(t *testing.T) {
	p := newProcess()
	unused := p.grant(1)
	p.use(p.grant(1), 0)

	for gaps := 1; gaps <= 24; gaps++ {
		p.use(p.grant(1), quick)
		if got, want := p.Busy(unused), gaps == 24; got != want {
			t.Fatalf("after %d quick gaps, Busy = %v, want %v", gaps, got, want)
		}
	}

	p.use(p.grant(1), slow)
	if p.Busy(unused) {
		t.Error("the token is still busy after a slow gap")
	}
}

func TestNoteGrant_WaitersCountAsAStreak(t *testing.T) {
	for waiters, want := range []bool{false, false, false, false, true, true} {
		p := newProcess()
		if got := p.stays(p.grant(waiters)); got != want {
			t.Errorf("with %d waiters, Stays = %v, want %v", waiters, got, want)
		}
	}
}

func TestNoteGrant_TheWaitForATokenIsNoGap(t *testing.T) {
	p := newProcess()
	token := p.grant(1)
	p.use(token, 0, quick, quick, quick)

	// The token has left. The loop attempts its next use at once, and waits long.
	p.attempt(token)
	p.now += 10 * tenure.Longest
	p.NoteGrant(token, p.now, 1)
	p.NoteEndOfUse(token, p.now)

	if !p.stays(token) {
		t.Error("the token does not stay when it comes back")
	}
}

func TestMeasures_OnlyTheFirstAttemptAfterAContendedUse(t *testing.T) {
	p := newProcess()
	token, other := p.grant(1), p.grant(1)
	if p.Measures(token) {
		t.Error("a token that was never contended needs the clock")
	}

	p.use(token, 0)
	if !p.Measures(other) {
		t.Error("the gap of the process is not measured at another token")
	}
	p.attempt(other)
	if p.Measures(other) || !p.Measures(token) {
		t.Error("an attempt at another token must end the gap of the process, and leave that of the token")
	}

	// A select attempts its cases again and again, and that must not make a streak.
	for range 10 {
		p.NoteAttempt(token, p.now)
	}
	if p.Measures(token) || p.Busy(token) {
		t.Error("one gap was measured several times")
	}
}

func TestHadItsTurn_CountsFromTheTokensOwnGrant(t *testing.T) {
	p := newProcess()
	token := p.grant(1)
	p.now += tenure.Length
	p.grant(1)

	if token.HadItsTurn(p.now) || !token.HadItsTurn(p.now+1) {
		t.Error("the turn does not end just after Length")
	}
}

func TestPrefersHome(t *testing.T) {
	var process tenure.Process
	var token tenure.Token
	expect := func(want bool, when string) {
		t.Helper()
		if got := process.PrefersHome(&token); got != want {
			t.Fatalf("%s: PrefersHome is %v", when, got)
		}
	}

	process.NoteGrant(&token, 1, 1)
	expect(false, "after one message")
	token.NoteMiss()
	expect(true, "after two")
	token.NoteOwnUse()
	expect(false, "after a use without a message")
	token.NoteRival()
	expect(true, "while others are served")

	for now := range int64(3) {
		process.NoteEndOfUse(&token, now+1)
		process.NoteAttempt(&token, now+2)
	}
	expect(false, "in a tight loop")
}

func TestNoteServed_FindsTheSoleUser(t *testing.T) {
	for name, disturb := range map[string]func(*tenure.Token){
		"another member":      func(token *tenure.Token) { token.NoteServed(3) },
		"a goroutine at home": (*tenure.Token).NoteOwnUse,
		"a grant":             func(token *tenure.Token) { new(tenure.Process).NoteGrant(token, 1, 0) },
	} {
		var token tenure.Token
		for range 2 {
			for i := 1; i < 300; i++ {
				if sole := token.NoteServed(2); sole != (i >= 16) {
					t.Fatalf("operation %d after %s: sole is %v", i, name, sole)
				}
			}
			disturb(&token)
		}
	}
}

func TestStaysForWaiters_ForTheLongestTenureAtMost(t *testing.T) {
	p := newProcess()
	token := p.grant(8)
	for _, test := range []struct {
		name                      string
		after                     int64
		hasWaiters, allIdle, want bool
	}{
		{"waiters", tenure.Longest - 1, true, false, true},
		{"all are served", 0, false, false, false},
		{"none of them can run", 0, true, true, false},
		{"too long", tenure.Longest, true, false, false},
	} {
		if _, stays := token.StaysForWaiters(p.now+test.after, test.hasWaiters, test.allIdle); stays != test.want {
			t.Errorf("%s: the token stays: %v", test.name, stays)
		}
	}
}
