package shopweek

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/cluster"
)

// An effect is something that a step or task does outside DistGear.
type effect string

const (
	takeNotes effect = "notes"
	reserve   effect = "reserve"
	charge    effect = "charge"
	post      effect = "post"
	declare   effect = "declare"
	pack      effect = "pack"
	label     effect = "label"
	confirm   effect = "confirm"
	count     effect = "count"     // of the schedule
	invoice   effect = "invoice"   // a task
	export    effect = "export"    // a task
	statement effect = "statement" // a task that waits for tasks
	mail      effect = "mail"      // of an order whose carrier cannot send it
	unlock    effect = "unlock"    // at the beginning of a patrol
	lock      effect = "lock"      // at its end
	publish   effect = "publish"   // of the price list
	ringUp    effect = "ring-up"   // of a basket
	loadRow   effect = "load"      // of a catalogue

	release effect = "release"
	refund  effect = "refund"
	unpack  effect = "unpack"
	void    effect = "void"
)

// idempotent reports whether an action may repeat the effect.
func (e effect) idempotent() bool {
	return slices.Contains([]effect{reserve, pack, export, statement, loadRow}, e)
}

// recurs reports whether the effect keeps coming even if all orders are stalled.
func (e effect) recurs() bool {
	return slices.Contains([]effect{count, unlock, lock, publish, ringUp}, e)
}

// inverse returns the effect that undoes e, or "" if there is none.
func (e effect) inverse() effect {
	return map[effect]effect{reserve: release, charge: refund, pack: unpack, label: void}[e]
}

// An ending is how the book has answered a request.
type ending string

const (
	inProgress  ending = "in progress"
	done        ending = "done"        // only this ending has an effect
	unavailable ending = "unavailable" // the bank is down, or has a hiccup
	denied      ending = "denied"
	postponed   ending = "postponed"   // the caller is to ask again
	interrupted ending = "interrupted" // the caller went away before long work was done
)

// An entry is one request in the book.
type entry struct {
	request
	What effect
	Key  string // the step's key, which its undo shares
	Node cluster.NodeName

	at            time.Time
	number        int
	ending        ending
	carrierMended bool // when the request came
}

// A page has the entries of one order, task or scheduled run, in the order of their arrival.
type page []entry

// with returns the entries of an effect that have an ending.
func (p page) with(what effect, end ending) page {
	return slices.DeleteFunc(slices.Clone(p), func(e entry) bool { return e.What != what || e.ending != end })
}

// A book is the HTTP service that stands for the bank, the warehouse and the mail. It never
// deduplicates: a repeated run has the keys of the first one, so that would hide a second payment.
type book struct {
	gates map[effect]chan struct{} // each is closed when the orders that are held at its effect may go on

	mu            sync.Mutex
	pages         map[string]page
	changed       map[string]chan struct{} // by the ID of a page that is awaited; closed when an entry of it ends
	entries       int
	effects       int // entries that are done, without those that recur
	bankDown      bool
	carrierMended bool
	workerStops   int
}

func newBook() *book {
	return &book{
		gates: map[effect]chan struct{}{reserve: make(chan struct{}), charge: make(chan struct{}), confirm: make(chan struct{})},
		pages: map[string]page{}, changed: map[string]chan struct{}{},
	}
}

// replyTime is how long a caller waits for the reply after the effect. A step that is cancelled in
// that time has had its effect, and reports a failure.
const replyTime = leaveDeadline / 50

func (b *book) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The server notices that the caller has gone only after the body was read to its end.
	var e entry
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = json.Unmarshal(body, &e)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	earlier := b.begin(&e)
	end := b.work(r, e, earlier)
	b.end(e, len(earlier), end)

	switch end {
	case done:
		if !e.What.idempotent() {
			pause(r.Context(), replyTime)
		}
		fmt.Fprint(w, e.number)
	case denied:
		w.WriteHeader(http.StatusForbidden)
	case postponed:
		w.WriteHeader(http.StatusTooEarly)
	default:
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

// begin adds e to its page, and returns the earlier entries of that page.
func (b *book) begin(e *entry) page {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.entries++
	e.at, e.number, e.ending, e.carrierMended = time.Now(), b.entries, inProgress, b.carrierMended

	earlier := slices.Clone(b.pages[e.Order.ID])
	b.pages[e.Order.ID] = append(b.pages[e.Order.ID], *e)
	return earlier
}

// work takes as long as the order says, and decides the ending of a request.
func (b *book) work(r *http.Request, e entry, earlier page) ending {
	o, lengthy := e.Order, e.What == pack || e.What == export
	interruptions := len(earlier.with(e.What, interrupted)) + len(earlier.with(e.What, inProgress))

	switch {
	case (e.What == charge || e.What == refund) && b.isBankDown():
		return unavailable
	case e.What == charge && len(earlier.with(charge, unavailable)) < o.Hiccups:
		return unavailable
	case e.What == o.FailsAt, e.What == o.BrokenAt && !e.carrierMended:
		return denied
	case e.What == loadRow:
		return b.answerRow(e, earlier)

	case e.What == o.HeldAt:
		select {
		case <-r.Context().Done():
			return interrupted
		case <-b.gates[e.What]:
		}
	case lengthy && interruptions < o.Outlasts:
		<-r.Context().Done()
		return interrupted
	case lengthy && o.Slow && interruptions == 0:
		if !pause(r.Context(), leaveDeadline*3/2) {
			return interrupted
		}
	}
	return done
}

// end records the ending of the entry at an index of its page.
func (b *book) end(e entry, index int, end ending) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pages[e.Order.ID][index].ending = end
	if end == done && !e.What.recurs() {
		b.effects++
	}

	if changed := b.changed[e.Order.ID]; changed != nil {
		close(changed)
		delete(b.changed, e.Order.ID)
	}
}

// awaitEffect waits until a page has one of the effects, and reports whether it has before ctx ended.
// One goroutine at a time may wait for a page.
func (b *book) awaitEffect(ctx context.Context, id string, effects ...effect) bool {
	for {
		changed := make(chan struct{})
		b.mu.Lock()
		b.changed[id] = changed
		found := slices.ContainsFunc(b.pages[id], func(e entry) bool { return e.ending == done && slices.Contains(effects, e.What) })
		b.mu.Unlock()
		if found {
			return true
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

func (b *book) page(id string) page {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.pages[id])
}

// ids returns the IDs of all pages, sorted.
func (b *book) ids() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Sorted(maps.Keys(b.pages))
}

func (b *book) effectCount() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.effects
}

func (b *book) setBankDown(down bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.bankDown = down
}

func (b *book) mendCarrier() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.carrierMended = true
}

func (b *book) addWorkerStops(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.workerStops += n
}

func (b *book) workerStopCount() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.workerStops
}

func (b *book) isBankDown() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.bankDown
}
