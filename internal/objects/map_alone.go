package objects

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/fault"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// An aloneMap is the state of a map in a process that is alone. It uses the same machine as the hub, with
// values as they are. In front of the machine it has all entries a second time, by their keys as they are, so
// that a Load needs no lock and no encoded key. Both change together, under mu.
type aloneMap[K comparable, V any] struct {
	m       *Map[K, V]
	numbers *aloneNumbers
	rank    uint64 // among the maps and queues that a transaction locks
	start   time.Time
	front   sync.Map // K → *aloneEntry[V]

	aloneLock // its mu guards what follows
	machine   *machine.Map[V]
	out       machine.Out[V] // what the machine reports; empty while mu is free
	watchers  map[uint64]*watcher[K, V]
	lastWho   uint64 // number of the last watcher

	// Entries that expire.
	seesExpiry   bool         // expiryWatch is registered
	expiringKeys map[string]K // the keys of entries with a TTL, by their encoded form, to find them in front
	timer        *time.Timer
	timerDue     int64 // when the timer fires, in the time of now; 0 if it does not run
}

// The machine reports to these callers. Watchers have higher numbers than expiryWatch.
const expiryWatch = 1 // registered by the map itself, to remove expired entries from front

var aloneCaller = machine.Who{Session: 1}

type aloneEntry[V any] struct {
	encodedKey string
	value      atomic.Pointer[aloneValue[V]] // nil once it is removed from front, and while a transaction changes it
}

// current returns the value of an entry, which may be nil.
func (e *aloneEntry[V]) current() *aloneValue[V] {
	if e == nil {
		return nil
	}
	return e.value.Load()
}

type aloneValue[V any] struct {
	v   V
	rev uint64
}

func newAloneMap[K comparable, V any](m *Map[K, V], numbers *aloneNumbers) *aloneMap[K, V] {
	return &aloneMap[K, V]{
		m: m, numbers: numbers, rank: numbers.objects.Add(1), start: time.Now(), aloneLock: aloneLock{base: m.Base},
		machine: machine.NewMap[V](numbers.revisions.Load()), lastWho: expiryWatch, watchers: map[uint64]*watcher[K, V]{},
	}
}

// now returns the time for the machine: milliseconds, never 0.
func (a *aloneMap[K, V]) now() int64 { return time.Since(a.start).Milliseconds() + 1 }

// load returns an entry.
func (a *aloneMap[K, V]) load(key K) (v V, rev uint64, ok bool) {
	value := a.entry(key).current()
	if value == nil {
		return v, 0, false
	}
	return value.v, value.rev, true
}

// entry returns the entry of a key in front, or nil.
func (a *aloneMap[K, V]) entry(key K) *aloneEntry[V] {
	e, _ := a.front.Load(key)
	entry, _ := e.(*aloneEntry[V])
	return entry
}

// deleteFront removes a key from front. A transaction that has read the entry notices that by its value.
func (a *aloneMap[K, V]) deleteFront(key K) {
	if e := a.entry(key); e != nil {
		e.value.Store(nil)
		a.front.Delete(key)
	}
}

func (a *aloneMap[K, V]) clearFront() {
	a.front.Range(func(_, e any) bool {
		e.(*aloneEntry[V]).value.Store(nil)
		return true
	})
	a.front.Clear()
}

// call performs an operation.
func (a *aloneMap[K, V]) call(ctx context.Context, what string, op *MapOp[K, V]) (answer MapAnswer[V], err error) {
	var key string
	if op.hasKey() {
		if key, err = a.encodedKey(op.Key); err != nil {
			return answer, err
		}
	}

	if err := a.lock(ctx, what); err != nil {
		return answer, err
	}
	defer a.mu.Unlock()

	answer, ok := a.perform(op, key, a.advance(setsExpiry(op.TTL)))
	switch {
	case !ok:
		return answer, fmt.Errorf("%w: %s of map %q", ErrInvalid, what, a.m.Name)
	case answer.Code == machine.Invalid && answer.Aux == machine.Full:
		return answer, a.m.fullError()
	}
	return answer, nil
}

func setsExpiry(ttl int64) bool { return ttl != 0 && ttl != machine.KeepTTL }

// advance removes the entries that have expired, and returns the time for the machine. It reads the clock only
// if entries expire, or are about to, because that costs as much as an operation. The caller holds mu.
func (a *aloneMap[K, V]) advance(setsTTL bool) (now int64) {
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
func (a *aloneMap[K, V]) perform(op *MapOp[K, V], key string, now int64) (answer MapAnswer[V], ok bool) {
	if !a.apply(op, key, now) {
		return answer, false
	}

	first := &a.out.Effects[0]
	answer = MapAnswer[V]{first.Code, first.Num, first.Aux, first.Val}
	if answer.Code == machine.OK {
		a.updateFront(op, key, &answer)
	}
	a.notifyWatchers(a.out.Effects[1:])
	a.out.Reset()

	if a.seesExpiry {
		a.setTimer()
	}
	return answer, true
}

// encodedKey returns a key as the machine has it. That of an existing entry need not be encoded again.
func (a *aloneMap[K, V]) encodedKey(key K) (string, error) {
	if e, ok := a.front.Load(key); ok {
		return e.(*aloneEntry[V]).encodedKey, nil
	}

	var room [64]byte
	b, err := a.m.keys.append(room[:0], key)
	if err != nil {
		return "", err
	}
	return string(b), nil
}

// apply calls the machine, whose first effect is the answer. It returns false if there is no such operation.
func (a *aloneMap[K, V]) apply(op *MapOp[K, V], key string, now int64) bool {
	m, out := a.machine, &a.out
	switch op.Verb {
	case proto.VerbMapLoad:
		m.Load(out, aloneCaller, key, false)
	case proto.VerbMapStore:
		m.Store(out, aloneCaller, key, op.Value, now, op.TTL)
	case proto.VerbMapLoadOrStore:
		m.LoadOrStore(out, aloneCaller, key, op.Value, now, op.TTL)
	case proto.VerbMapCompareAndSwap:
		m.CompareAndSwap(out, aloneCaller, key, op.Rev, op.Value, now, op.TTL)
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
func (a *aloneMap[K, V]) updateFront(op *MapOp[K, V], key string, answer *MapAnswer[V]) {
	switch op.Verb {
	case proto.VerbMapStore, proto.VerbMapCompareAndSwap:
		a.storeFront(op, key, answer.Num)
	case proto.VerbMapLoadOrStore:
		if loaded := answer.Aux == 1; !loaded {
			a.storeFront(op, key, answer.Num)
		}
	case proto.VerbMapDelete:
		a.deleteFront(op.Key)
		delete(a.expiringKeys, key)
	case proto.VerbMapClear:
		a.clearFront()
		a.expiringKeys = nil
	default:
	}
}

func (a *aloneMap[K, V]) storeFront(op *MapOp[K, V], key string, rev uint64) {
	switch op.TTL {
	case machine.KeepTTL: // if the entry expires, its key is in expiringKeys already
	case 0:
		delete(a.expiringKeys, key)
	default:
		if a.expiringKeys == nil {
			a.expiringKeys = map[string]K{}
		}
		a.expiringKeys[key] = op.Key
	}

	value := &aloneValue[V]{op.Value, rev}
	e := op.front
	if e == nil {
		e = a.entry(op.Key)
	}
	if e != nil {
		e.value.Store(value)
		return
	}
	e = &aloneEntry[V]{encodedKey: key}
	e.value.Store(value)
	a.front.Store(op.Key, e)
}

// notifyWatchers passes effects of the machine on. The caller holds mu, and has made the changes in front: a
// watcher may load an entry at once, which takes no lock.
func (a *aloneMap[K, V]) notifyWatchers(effects []machine.Effect[V]) {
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
			if !w.push(item[V]{kind: e.Aux, key: e.Key, value: e.Val, rev: e.Num}) {
				delete(a.watchers, w.request)
				var answer machine.Out[V] // not needed; a.out is in use
				a.machine.Unwatch(&answer, e.To)
			}
		default:
		}
	}
}

// watchExpiry makes the machine report expired entries.
func (a *aloneMap[K, V]) watchExpiry() {
	if a.seesExpiry {
		return
	}
	a.seesExpiry = true
	a.machine.Watch(&a.out, machine.Who{Session: 1, Req: expiryWatch}, "", true)
	a.out.Reset()
}

// expire removes the entries that have expired.
func (a *aloneMap[K, V]) expire(now int64) {
	for due := a.machine.Due(); due != 0 && due <= now; due = a.machine.Due() { // the machine removes a limited number at once
		a.machine.Tick(&a.out, now)
		for i := range a.out.Effects {
			if e := &a.out.Effects[i]; e.To.Req == expiryWatch {
				a.deleteFront(a.expiringKeys[e.Key])
				delete(a.expiringKeys, e.Key)
			}
		}

		a.notifyWatchers(a.out.Effects)
		a.out.Reset()
	}
}

// setTimer sets the timer to when the next entry expires.
func (a *aloneMap[K, V]) setTimer() {
	due := a.machine.Due()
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

func (a *aloneMap[K, V]) onTimer() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return
	}

	a.expire(a.now())
	a.timerDue = 0
	a.setTimer()
}

// page reads the entries at a cursor. next is 0 after the last ones.
func (a *aloneMap[K, V]) page(ctx context.Context, cursor uint64) (items []item[V], next uint64, err error) {
	if err := a.lock(ctx, "range"); err != nil {
		return nil, 0, err
	}
	defer a.mu.Unlock()

	a.machine.Range(&a.out, aloneCaller, cursor, maxPage)
	for i := range a.out.Effects {
		e := &a.out.Effects[i]
		if e.Aux == 0 {
			next = e.Num
			break
		}
		items = append(items, item[V]{key: e.Key, value: e.Val, rev: e.Num})
	}
	a.out.Reset()
	return items, next, nil
}

// watch registers a watcher.
func (a *aloneMap[K, V]) watch(ctx context.Context, w *watcher[K, V]) error {
	if err := a.lock(ctx, "watch"); err != nil {
		return err
	}
	defer a.mu.Unlock()

	a.lastWho++
	w.request = a.lastWho
	a.watchers[w.request] = w
	a.machine.Watch(&a.out, machine.Who{Session: 1, Req: w.request}, w.key, w.allKeys)
	a.out.Reset()
	return nil
}

func (a *aloneMap[K, V]) unwatch(w *watcher[K, V]) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.watchers[w.request] != w {
		return
	}
	delete(a.watchers, w.request)
	a.machine.Unwatch(&a.out, machine.Who{Session: 1, Req: w.request})
	a.out.Reset()
}

func (a *aloneMap[K, V]) len() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.machine.Entries()
}

// destroy empties the map after its name was given up. The map can be used again.
func (a *aloneMap[K, V]) destroy() {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.hasName, a.seesExpiry, a.expiringKeys = false, false, nil
	a.machine.Destroy(&a.out)
	a.clearFront()
	a.notifyWatchers(a.out.Effects)
	a.out.Reset()
	clear(a.watchers)

	// The node may forget the map now.
	if a.timerDue = 0; a.timer != nil {
		a.timer.Stop()
	}
	a.numbers.revisions.raise(a.machine.Revision())
	a.base.unpin()
}

// close ends the map because the node has left.
func (a *aloneMap[K, V]) close() {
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
