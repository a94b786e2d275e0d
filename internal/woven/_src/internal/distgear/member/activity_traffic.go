package member

// This file counts how often locks, atomic words and channels move between processes, and how long
// goroutines wait for them. Each process counts what comes to it, or what it has sent. A member tells
// home with the rest of its activity, so home also learns of what moves between members only. None of
// this releases the lock.

import (
	"internal/distgear/image"
	"internal/distgear/protocol"
	"runtime"
)

// A trafficLog counts the moves of tokens: those of this process, and at home those of all. Tokens of one name share an
// entry, so the size of the program bounds their number, and the counts outlive the objects. A member empties the entries
// when it tells home.
type trafficLog struct {
	byName map[string]*protocol.Lock

	// These are caches. To describe code takes far longer than a lookup, and some programs make new locks and channels all
	// the time.
	byKey       map[trafficKey]*protocol.Lock
	userByFrame map[uintptr]uintptr // the program's innermost call in a frame, or 0, by return address
}

var traffic = trafficLog{
	byName: map[string]*protocol.Lock{}, byKey: map[trafficKey]*protocol.Lock{}, userByFrame: map[uintptr]uintptr{},
}

func (log *trafficLog) named(name string, channel bool) *protocol.Lock {
	l := log.byName[name]
	if l == nil {
		l = &protocol.Lock{Name: name, Channel: channel}
		log.byName[name] = l
	}
	return l
}

// A trafficKey is what the name of a token depends on.
type trafficKey struct {
	usedAt   uintptr
	layout   *layout
	variable uint64 // the ID of the object, if that is a variable
	channel  bool
}

// noteUser precedes a wait of the running goroutine. The first in the program's code gives the token its
// place: to walk the stack for every wait would take too long.
func (t *token) noteUser() {
	if !settings.activity || t.usedAt != 0 {
		return
	}

	var pcs [16]uintptr
	for _, pc := range pcs[:runtime.DGReturnAddresses(pcs[:])] {
		user, known := traffic.userByFrame[pc]
		if !known {
			user = image.FirstInProgram(runtime.DGInlinedCalls(pc))
			traffic.userByFrame[pc] = user
		}
		if user != 0 {
			t.usedAt, t.traffic = user, nil
			return
		}
	}
}

// countMove counts a grant, an operation that home has performed, or a value that another process has taken.
func (t *token) countMove() {
	if !settings.activity {
		return
	}
	if t.traffic == nil {
		t.traffic = t.findTraffic()
	}
	t.traffic.Moves++
}

func (t *token) findTraffic() *protocol.Lock {
	key := trafficKey{usedAt: t.usedAt, layout: t.object.layout, channel: t.channel != nil}
	if t.object.kind == variableObject {
		key.variable = t.object.id
	}

	switch {
	case traffic.byKey[key] != nil:
		// Another token has had the same name.
	case key.channel:
		traffic.byKey[key] = traffic.named("a channel of "+typeText(key.layout.typ)+usedAt(t.usedAt), true)
	default:
		traffic.byKey[key] = traffic.named(describeWord(uintptr(t.word), t.usedAt), false)
	}
	return traffic.byKey[key]
}

// beginWait returns the time for countWait. It reads the clock only if that is of use.
func beginWait() int64 {
	if !settings.activity {
		return 0
	}
	return runtime.DGNow()
}

// countWait counts a wait that has ended, unless the token has never moved.
func (t *token) countWait(began int64) {
	if t.traffic != nil {
		t.traffic.Waited += uint64(max(runtime.DGNow()-began, 0))
	}
}

// countServedMove follows an operation that home has performed for the running goroutine.
func (t *token) countServedMove(began int64) {
	t.noteUser()
	t.countMove()
	t.countWait(began)
}

func (log *trafficLog) encode(w *protocol.Writer) {
	for _, l := range log.byName {
		if l.Moves+l.Waited > 0 {
			w.Byte(ofPlacement)
			w.Byte(placementTraffic)
			w.Text(l.Name)
			w.Bool(l.Channel)
			w.Uint(l.Moves)
			w.Uint(l.Waited)
			l.Moves, l.Waited = 0, 0
		}
	}
}

// apply reads one entry of what traffic.encode writes.
func (log *trafficLog) apply(r *protocol.Reader) {
	l := log.named(r.Text(), r.Bool())
	l.Moves += r.Uint()
	l.Waited += r.Uint()
}
