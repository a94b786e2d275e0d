// Package tenure decides how long a process keeps an ownership token that another process wants.
//
// Moving a token costs as much as a thousand uses. If it left after every use, two processes that
// lock one mutex in a loop would do little but pass it on. So a token that is used in quick
// succession stays for a tenure. Any other leaves as soon as the goroutines that have queued for it are served.
//
// A woven process has one Process, and a Token for each lock, atomic word and channel:
//
//	process.NoteGrant(token, now, waiters) // the token has arrived
//	if process.Measures(token) {           // an operation begins
//		process.NoteAttempt(token, now)
//	}
//	process.NoteEndOfUse(token, now)       // it ends, and another process wants the token
//	end, stays := process.Stays(token, now, allIdle)
//
// A token that is neither busy nor left alone would visit one process after the other, for one use
// each. Then it is better that it stays at home, and that members send their operations there:
// Process.PrefersHome decides that.
//
// Times are nanoseconds of a monotonic clock, and positive. Only the ends of contended uses are
// noted, so a process reads no clock for a token that no other process wants.
//
// # Guarantees
//
// No token stays for longer than Longest after its grant, and none stays in a process that is idle.
//
// The package imports nothing, because it is also compiled into woven programs, below package sync.
package tenure

// Durations, in nanoseconds.
const (
	// Length is how long busy tokens stay after the latest grant of any token to the process.
	Length = 500_000

	// Longest bounds the stay of one token, which grants of others would otherwise extend for ever.
	Longest = 8 * Length

	// QuickGap is the longest time from the end of a use to the next attempt that counts as quick.
	QuickGap = 20_000
)

const (
	// quickUses is the length of the streak that makes a token busy.
	quickUses = 3

	// quickUsesOfAny is the length of the streak, over all tokens, that makes each of them busy. A
	// loop may need several tokens, as that around an RWMutex does, and then never uses one of
	// them twice without waiting for another.
	quickUsesOfAny = 24

	// missesToServe is the number of operations in a row that must have needed a message, before a
	// member sends the next one to home.
	missesToServe = 2

	// soleUses is the number of operations in a row after which home leaves a token to their member.
	soleUses = 16
)

// A pace records how closely uses follow each other.
type pace struct {
	streak    int   // the number of quick gaps in a row
	usedAt    int64 // the end of the last use; 0 once the gap behind it has been measured
	grantedAt int64
}

func (p *pace) noteAttempt(now int64) {
	if p.usedAt == 0 {
		return
	}

	if now-p.usedAt <= QuickGap {
		p.streak++
	} else {
		p.streak = 0
	}
	p.usedAt = 0
}

// A Token is the pace of one token in one process. The zero value has not been used.
type Token struct {
	pace

	misses uint8 // in a member: the messages that operations have needed since one has needed none

	// At home: the member whose operations were the last ones, and how many in a row.
	servedInRow uint8
	lastServed  uint32
}

// A Process is the pace of all tokens of a process together. The zero value has used none.
type Process struct{ pace }

// NoteGrant records that a token has arrived, for which so many goroutines were waiting.
func (p *Process) NoteGrant(t *Token, now int64, waiters int) {
	t.grantedAt = now
	p.grantedAt = now
	t.NoteMiss()
	t.servedInRow = 0

	// The waiters are going to use the token one right after the other. A streak outlasts the
	// token's absence: the gap ends when a goroutine attempts a use, not when it gets the token.
	t.streak = max(t.streak, waiters-1)
}

// Measures reports whether NoteAttempt would measure a gap. If not, the caller can spare the clock.
func (p *Process) Measures(t *Token) bool { return t.usedAt != 0 || p.usedAt != 0 }

// NoteAttempt records that an operation on a token begins, which may have to wait for the token.
func (p *Process) NoteAttempt(t *Token, now int64) {
	t.noteAttempt(now)
	p.noteAttempt(now)
}

// NoteEndOfUse records that an operation on a contended token has ended.
func (p *Process) NoteEndOfUse(t *Token, now int64) {
	t.usedAt = now
	p.usedAt = now
}

// Busy reports whether the process uses this token, or its tokens together, in quick succession.
func (p *Process) Busy(t *Token) bool { return t.streak >= quickUses || p.streak >= quickUsesOfAny }

// Stays reports whether a token stays although another process wants it, and if so until when.
// allIdle means that no goroutine of the process can run, so that none would use the token.
func (p *Process) Stays(t *Token, now int64, allIdle bool) (end int64, stays bool) {
	// The time counts from the latest grant of any token, so that a loop which needs several has
	// them all for one whole tenure.
	end = min(p.grantedAt+Length, t.grantedAt+Longest)
	return end, p.Busy(t) && now < end && !allIdle
}

// StaysForWaiters reports whether a token stays for goroutines that have queued for it here, and if so until when. One
// visit should serve them all. Otherwise the token would go round all processes once for each of them.
func (t *Token) StaysForWaiters(now int64, hasWaiters, allIdle bool) (end int64, stays bool) {
	end = t.grantedAt + Longest
	return end, hasWaiters && now < end && !allIdle
}

// HadItsTurn reports whether the token was granted more than Length ago.
func (t *Token) HadItsTurn(now int64) bool { return now > t.grantedAt+Length }

// InStreak reports whether the token's latest use has followed quickly on the one before.
func (t *Token) InStreak() bool { return t.streak > 0 }

// PrefersHome reports whether a member is to send an operation to home, and not to fetch the token.
func (p *Process) PrefersHome(t *Token) bool { return t.misses >= missesToServe && !p.Busy(t) }

// NoteMiss records that an operation has needed a message. NoteGrant includes it.
func (t *Token) NoteMiss() { t.misses = min(t.misses+1, missesToServe) }

// NoteRival records that another member has sent an operation to home. Fetching the token would hold
// up both.
func (t *Token) NoteRival() { t.misses = missesToServe }

// NoteOwnUse records that the token is of use in this process: in a member an operation has needed no
// message, or need not have; at home a goroutine has performed one.
func (t *Token) NoteOwnUse() { t.misses, t.servedInRow = 0, 0 }

// NoteServed records at home that a member has sent an operation. It reports whether that member has
// long been the only user, and would need no messages if it had the token.
func (t *Token) NoteServed(member uint32) (sole bool) {
	if member != t.lastServed {
		t.lastServed, t.servedInRow = member, 0
	}
	t.servedInRow = min(t.servedInRow+1, soleUses)
	return t.servedInRow == soleUses
}
