package objects

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/net/fault"
)

// An aloneMap is the state of a map in a process that is alone. It uses the same machine as the hub, with
// values in cells. In front of the machine it has all entries a second time, by their keys as they are, so
// that a Load needs no lock and no encoded key. Both change together, under mu.
type aloneMap struct {
	m       *MapCore
	numbers *aloneNumbers
	rank    uint64 // among the maps and queues that a transaction locks
	start   time.Time
	front   sync.Map // boxed key → *aloneEntry

	aloneLock                    // its mu guards what follows
	machine   any                // see machineOf
	out       machine.Out[*cell] // what the machine reports; empty while mu is free
	watchers  map[uint64]*watcher
	lastWho   uint64 // number of the last watcher

	// Entries that expire.
	seesExpiry bool                   // expiryWatch is registered
	expiring   map[string]*aloneEntry // the entries with a TTL, by their encoded keys
	timer      *time.Timer
	timerDue   int64 // when the timer fires, in the time of now; 0 if it does not run
}

// The machine reports to these callers. Watchers have higher numbers than expiryWatch.
const expiryWatch = 1 // registered by the map itself, to remove expired entries from front

var aloneCaller = machine.Who{Session: 1}

type aloneEntry struct {
	key        any // boxed
	encodedKey string
	value      atomic.Pointer[cell] // nil once it is removed from front, and while a transaction changes it
}

// current returns the value of an entry, which may be nil.
func (e *aloneEntry) current() *cell {
	if e == nil {
		return nil
	}
	return e.value.Load()
}

// An aloneOp is a MapOp with its key and value, as an aloneMap performs it.
type aloneOp struct {
	MapOp
	key    string      // encoded
	entry  *aloneEntry // of the key in front, as found under mu; nil if there is none
	newKey any         // the boxed key, if the operation adds the entry
	value  *cell       // if the operation stores it; the map keeps it
}

// stores reports whether the machine will store the value of the operation, unless the map is full. Only then
// does the value need a cell. The caller holds mu.
func (op *aloneOp) stores() bool {
	switch op.Verb {
	case proto.VerbMapStore:
		return true
	case proto.VerbMapLoadOrStore:
		return op.entry == nil
	case proto.VerbMapCompareAndSwap:
		return op.entry.current().revision() == op.Rev
	default:
		return false
	}
}

func newAloneMap(m *MapCore, numbers *aloneNumbers) *aloneMap {
	return &aloneMap{
		m: m, numbers: numbers, rank: numbers.objects.Add(1), start: time.Now(), aloneLock: aloneLock{base: m.Base},
		machine: machine.NewMap[*cell](numbers.revisions.Load()), lastWho: expiryWatch, watchers: map[uint64]*watcher{},
	}
}

// machineOf returns the machine of a map.
//
// A package compiles anew each instance of a generic type that it can reach through the fields or methods of a
// type that it uses. With a typed field or a method here, each package that uses a Map would compile the machine.
func machineOf(a *aloneMap) *machine.Map[*cell] { return a.machine.(*machine.Map[*cell]) }

// now returns the time for the machine: milliseconds, never 0.
func (a *aloneMap) now() int64 { return time.Since(a.start).Milliseconds() + 1 }

// entry returns the entry of a boxed, canonical key in front, or nil.
func (a *aloneMap) entry(key any) *aloneEntry {
	found, _ := a.front.Load(key)
	e, _ := found.(*aloneEntry)
	return e
}

// entryAt is entry for a key pointer.
func (a *aloneMap) entryAt(key any) *aloneEntry {
	e, _ := a.m.keys.find(&a.front, key).(*aloneEntry)
	return e
}

// deleteFront removes an entry, which may be nil, from front. A transaction that has read the entry notices
// that by its value.
func (a *aloneMap) deleteFront(e *aloneEntry) {
	if e != nil {
		e.value.Store(nil)
		a.front.Delete(e.key)
	}
}

func (a *aloneMap) clearFront() {
	a.front.Range(func(_, e any) bool {
		e.(*aloneEntry).value.Store(nil)
		return true
	})
	a.front.Clear()
}

// call performs an operation, and returns the value of its answer, which may be nil. key is boxed and canonical.
// The caller has set op.key, and op.entry as it has found it without a lock.
//
// call calls fill if the operation stores, to set op.value and, if op.entry is nil, op.newKey. So an operation
// that stores nothing allocates nothing.
func (a *aloneMap) call(ctx context.Context, op *aloneOp, key any, fill func()) (MapAnswer, *cell, error) {
	if err := a.lock(ctx, op.What); err != nil {
		return MapAnswer{}, nil, err
	}
	defer a.mu.Unlock()

	now := a.advance(setsExpiry(op.TTL))
	if op.hasKey() && op.entry.current() == nil { // the entry may have been added or replaced before the lock was held
		op.entry = a.entry(key)
	}
	if op.stores() {
		fill()
	}

	answer, value, ok := a.perform(op, now)
	switch {
	case !ok:
		return answer, nil, fmt.Errorf("%w: %s of map %q", ErrInvalid, op.What, a.m.Name)
	case answer.Code == machine.Invalid && answer.Aux == machine.Full:
		return answer, nil, a.m.fullError()
	}
	return answer, value, nil
}

func setsExpiry(ttl int64) bool { return ttl != 0 && ttl != machine.KeepTTL }

// advance removes the entries that have expired, and returns the time for the machine. It reads the clock only
// if entries expire, or are about to, because that costs as much as an operation. The caller holds mu.
func (a *aloneMap) advance(setsTTL bool) (now int64) {
	if !setsTTL && a.timerDue == 0 {
		return 0
	}

	now = a.now()
	if setsTTL {
		a.watchExpiry()
	}
	a.expire(now)
	return now
}

// perform applies an operation, and reports false if there is no such operation. The caller holds mu.
func (a *aloneMap) perform(op *aloneOp, now int64) (answer MapAnswer, value *cell, ok bool) {
	if !a.apply(op, now) {
		return answer, nil, false
	}

	first := &a.out.Effects[0]
	answer, value = MapAnswer{first.Code, first.Num, first.Aux}, first.Val
	if answer.Code == machine.OK {
		a.updateFront(op, answer)
	}
	a.notifyWatchers(a.out.Effects[1:])
	a.out.Reset()

	if a.seesExpiry {
		a.setTimer()
	}
	return answer, value, true
}

// apply calls the machine, whose first effect is the answer. It returns false if there is no such operation.
func (a *aloneMap) apply(op *aloneOp, now int64) bool {
	m, out, key := machineOf(a), &a.out, op.key
	switch op.Verb {
	case proto.VerbMapLoad:
		m.Load(out, aloneCaller, key, false)
	case proto.VerbMapStore:
		m.Store(out, aloneCaller, key, op.value, now, op.TTL)
	case proto.VerbMapLoadOrStore:
		m.LoadOrStore(out, aloneCaller, key, op.value, now, op.TTL)
	case proto.VerbMapCompareAndSwap:
		m.CompareAndSwap(out, aloneCaller, key, op.Rev, op.value, now, op.TTL)
	case proto.VerbMapDelete:
		m.Delete(out, aloneCaller, key, op.Rev)
	case proto.VerbMapClear:
		m.Clear(out, aloneCaller)
	case proto.VerbMapLen:
		m.Len(out, aloneCaller)
	case proto.VerbMapTimeLeft:
		m.TTL(out, aloneCaller, key, now)
	default:
		return false
	}
	return true
}

// updateFront repeats in front what an operation has changed.
func (a *aloneMap) updateFront(op *aloneOp, answer MapAnswer) {
	switch op.Verb {
	case proto.VerbMapStore, proto.VerbMapCompareAndSwap:
		a.storeFront(op, answer.Num)
	case proto.VerbMapLoadOrStore:
		if loaded := answer.Aux == 1; !loaded {
			a.storeFront(op, answer.Num)
		}
	case proto.VerbMapDelete:
		a.deleteFront(op.entry)
		delete(a.expiring, op.key)
	case proto.VerbMapClear:
		a.clearFront()
		a.expiring = nil
	default:
	}
}

func (a *aloneMap) storeFront(op *aloneOp, rev uint64) {
	op.value.rev = rev // no other goroutine has the cell yet

	e := op.entry
	if e != nil {
		e.value.Store(op.value)
	} else {
		e = &aloneEntry{key: op.newKey, encodedKey: op.key}
		e.value.Store(op.value)
		a.front.Store(e.key, e)
	}

	switch op.TTL {
	case machine.KeepTTL: // if the entry expires, it is in expiring already
	case 0:
		delete(a.expiring, op.key)
	default:
		if a.expiring == nil {
			a.expiring = map[string]*aloneEntry{}
		}
		a.expiring[op.key] = e
	}
}

// notifyWatchers passes effects of the machine on. The caller holds mu, and has made the changes in front: a
// watcher may load an entry at once, which takes no lock.
func (a *aloneMap) notifyWatchers(effects []machine.Effect[*cell]) {
	for i := range effects {
		e := &effects[i]

		w := a.watchers[e.To.Req]
		if w == nil {
			continue
		}
		switch e.Code {
		case machine.Gone:
			w.finish(a.m.userError("watch", ledger.ErrGone))
		case machine.Changed:
			if !w.push(MapItem{Kind: e.Aux, Revision: e.Num, key: e.Key, value: e.Val}) {
				delete(a.watchers, w.request)
				var answer machine.Out[*cell] // not needed; a.out is in use
				machineOf(a).Unwatch(&answer, e.To)
			}
		default:
		}
	}
}

// watchExpiry makes the machine report expired entries.
func (a *aloneMap) watchExpiry() {
	if a.seesExpiry {
		return
	}
	a.seesExpiry = true
	machineOf(a).Watch(&a.out, machine.Who{Session: 1, Req: expiryWatch}, "", true)
	a.out.Reset()
}

// expire removes the entries that have expired.
func (a *aloneMap) expire(now int64) {
	for due := machineOf(a).Due(); due != 0 && due <= now; due = machineOf(a).Due() { // the machine removes a limited number at once
		machineOf(a).Tick(&a.out, now)
		for i := range a.out.Effects {
			if e := &a.out.Effects[i]; e.To.Req == expiryWatch {
				a.deleteFront(a.expiring[e.Key])
				delete(a.expiring, e.Key)
			}
		}

		a.notifyWatchers(a.out.Effects)
		a.out.Reset()
	}
}

// setTimer sets the timer to when the next entry expires.
func (a *aloneMap) setTimer() {
	due := machineOf(a).Due()
	if due == a.timerDue {
		return
	}
	a.timerDue = due
	if due == 0 {
		return
	}

	const longest = 1 << 40 // ms; no process lives that long, and a longer time may overflow
	wait := time.Duration(min(due-a.now(), longest)) * time.Millisecond
	if a.timer == nil {
		a.timer = time.AfterFunc(wait, a.onTimer)
		return
	}
	a.timer.Reset(wait)
}

func (a *aloneMap) onTimer() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return
	}

	a.expire(a.now())
	a.timerDue = 0
	a.setTimer()
}

func (a *aloneMap) page(ctx context.Context, cursor uint64) (items []MapItem, next uint64, err error) {
	if err := a.lock(ctx, "range"); err != nil {
		return nil, 0, err
	}
	defer a.mu.Unlock()

	machineOf(a).Range(&a.out, aloneCaller, cursor, maxPage)
	for i := range a.out.Effects {
		e := &a.out.Effects[i]
		if e.Aux == 0 {
			next = e.Num
			break
		}
		items = append(items, MapItem{Revision: e.Num, key: e.Key, value: e.Val})
	}
	a.out.Reset()
	return items, next, nil
}

func (a *aloneMap) watch(ctx context.Context, w *watcher) error {
	if err := a.lock(ctx, "watch"); err != nil {
		return err
	}
	defer a.mu.Unlock()

	a.lastWho++
	w.request = a.lastWho
	a.watchers[w.request] = w
	machineOf(a).Watch(&a.out, machine.Who{Session: 1, Req: w.request}, w.key, w.allKeys)
	a.out.Reset()
	return nil
}

func (a *aloneMap) unwatch(w *watcher) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.watchers[w.request] != w {
		return
	}
	delete(a.watchers, w.request)
	machineOf(a).Unwatch(&a.out, machine.Who{Session: 1, Req: w.request})
	a.out.Reset()
}

func (a *aloneMap) len() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return machineOf(a).Entries()
}

func (a *aloneMap) destroy() {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.hasName, a.seesExpiry, a.expiring = false, false, nil
	machineOf(a).Destroy(&a.out)
	a.clearFront()
	a.notifyWatchers(a.out.Effects)
	a.out.Reset()
	clear(a.watchers)

	// The node may forget the map now.
	a.timerDue = 0
	if a.timer != nil {
		a.timer.Stop()
	}
	a.numbers.revisions.raise(machineOf(a).Revision())
	a.base.unpin()
}

// Event implements ledger.Sink. The ledger knows only the name of the map, and has nothing to report.
func (a *aloneMap) Event(*proto.Output) {}

// Lost implements ledger.Sink. It ends the map, because the node has left.
func (a *aloneMap) Lost() {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.closed = true
	if a.timer != nil {
		a.timer.Stop()
	}
	a.clearFront()
	for _, w := range a.watchers {
		w.finish(fault.ErrLeft)
	}
	clear(a.watchers)
}
