package blackboard

import (
	"cmp"
	"container/heap"
	"time"

	"github.com/distgear/distgear"
)

// An Offer is an entry of the agenda: a source's offer to act on an event.
type Offer struct {
	Step     uint64  `json:"step"` // the number of the step that it will be; numbers have gaps
	Source   string  `json:"source"`
	Event    Event   `json:"event"`
	Rating   float64 `json:"rating"`
	Priority float64 `json:"priority"` // the rating, weighted by the strategies; at 0 the offer waits

	Node      distgear.NodeName `json:"node,omitempty"`      // that runs it now
	Overtaken int               `json:"overtaken,omitempty"` // how often
	Failure   string            `json:"failure,omitempty"`   // why it has failed; empty if it has not
}

// record returns a record of something that happens to the offer now.
func (o *Offer) record(kind Kind, note string) Record {
	return Record{
		Kind: kind, Time: time.Now().UTC(), Step: o.Step, Source: o.Source, Node: o.Node,
		Event: o.Event, Rating: o.Rating, Priority: o.Priority, Note: shorten(note),
	}
}

func compareOffers(a, b *Offer) int {
	return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.Step, b.Step))
}

// A storedOffer is an entry of Board.agenda. Its priority may be outdated: a new strategy
// does not rewrite the agenda.
type storedOffer struct {
	Offer

	Rated   bool   `json:",omitempty"` // the trace has a rating for its event
	Touches string `json:",omitempty"`
	Losses  int    `json:",omitempty"` // how often its worker was lost

	// While it runs.
	Worker string `json:",omitempty"`
	Ticket string `json:",omitempty"`
	Single bool   `json:",omitempty"` // it was started for Board.Step
}

// An offer is an offer in the controller's memory.
type offer struct {
	storedOffer
	reader reader

	queue *offerQueue // that has it; nil unless it is ready
	index int         // in the queue
}

// An offerKey is what offers that replace each other have in common.
type offerKey struct {
	source string
	id     ID
	kind   Kind
}

func (o *offer) key() offerKey { return offerKey{o.Source, o.Event.ID, o.Event.Kind} }

// A lane has the ready offers of one source that touch the same thing.
type lane struct{ source, touches string }

// An agenda keeps offers so that the best one that may start is found in logarithmic time.
//
// Each offer is running, failed, waiting with priority 0, or ready. A ready offer is in the
// queue of its lane. The queue is in the heap of its source unless it is empty, or a running
// offer touches what the lane does. One heap of all offers would not do: the best may all be
// blocked, or have no worker, and would be skipped again for each start.
//
// To modify an offer, remove it, modify it, and add it again.
type agenda struct {
	offers  map[uint64]*offer   // by step
	idle    map[offerKey]*offer // those that do not run
	running map[uint64]*offer
	failed  map[uint64]*offer
	ready   int

	touched map[string]bool                   // by running offers
	lanes   map[string]map[string]*offerQueue // by what they touch, and by source
	open    map[string]*queueHeap             // by source
}

func newAgenda() *agenda {
	return &agenda{
		offers: map[uint64]*offer{}, idle: map[offerKey]*offer{}, running: map[uint64]*offer{}, failed: map[uint64]*offer{},
		touched: map[string]bool{}, lanes: map[string]map[string]*offerQueue{}, open: map[string]*queueHeap{},
	}
}

func (a *agenda) add(o *offer) {
	a.offers[o.Step] = o
	if o.Worker != "" {
		a.running[o.Step] = o
		a.setTouched(o.Touches, true)
		return
	}

	a.idle[o.key()] = o
	switch {
	case o.Failure != "":
		a.failed[o.Step] = o
	case o.Priority > 0:
		a.ready++
		o.queue = a.queueOf(lane{o.Source, o.Touches})
		heap.Push(o.queue, o)
		a.place(o.queue)
	}
}

func (a *agenda) remove(o *offer) {
	delete(a.offers, o.Step)
	if o.Worker != "" {
		delete(a.running, o.Step)
		a.setTouched(o.Touches, false)
		return
	}

	delete(a.idle, o.key())
	delete(a.failed, o.Step)
	if q := o.queue; q != nil {
		a.ready--
		o.queue = nil
		heap.Remove(q, o.index)
		a.place(q)
	}
}

// best returns the best offer that may start, among the sources for which canRun is true.
func (a *agenda) best(canRun func(source string) bool) (best *offer) {
	for source, queues := range a.open {
		if len(*queues) == 0 {
			continue
		}
		if o := (*queues)[0].offers[0]; (best == nil || compareOffers(&o.Offer, &best.Offer) < 0) && canRun(source) {
			best = o
		}
	}
	return best
}

func (a *agenda) queueOf(l lane) *offerQueue {
	if a.lanes[l.touches] == nil {
		a.lanes[l.touches] = map[string]*offerQueue{}
	}
	if a.open[l.source] == nil {
		a.open[l.source] = &queueHeap{}
	}
	if a.lanes[l.touches][l.source] == nil {
		a.lanes[l.touches][l.source] = &offerQueue{lane: l, index: -1}
	}
	return a.lanes[l.touches][l.source]
}

func (a *agenda) setTouched(name string, touched bool) {
	if name == "" {
		return
	}

	if a.touched[name] = true; !touched {
		delete(a.touched, name)
	}
	for _, q := range a.lanes[name] {
		a.place(q)
	}
}

// place puts a queue that has changed where it belongs, and forgets it if it is empty.
func (a *agenda) place(q *offerQueue) {
	queues := a.open[q.source]
	if q.index >= 0 {
		heap.Remove(queues, q.index) // which does not look at q
	}

	if len(q.offers) == 0 {
		if delete(a.lanes[q.touches], q.source); len(a.lanes[q.touches]) == 0 {
			delete(a.lanes, q.touches)
		}
	} else if !a.touched[q.touches] {
		heap.Push(queues, q)
	}
}

// An offerQueue is a heap of the offers of a lane.
type offerQueue struct {
	lane

	offers []*offer
	index  int // in the heap of its source; -1 if it is not there
}

func (q *offerQueue) Len() int { return len(q.offers) }

func (q *offerQueue) Less(i, j int) bool {
	return compareOffers(&q.offers[i].Offer, &q.offers[j].Offer) < 0
}

func (q *offerQueue) Swap(i, j int) {
	q.offers[i], q.offers[j] = q.offers[j], q.offers[i]
	q.offers[i].index, q.offers[j].index = i, j
}

func (q *offerQueue) Push(x any) {
	o, _ := x.(*offer)
	o.index, q.offers = len(q.offers), append(q.offers, o)
}

func (q *offerQueue) Pop() any {
	last := len(q.offers) - 1
	q.offers[last], q.offers = nil, q.offers[:last]
	return nil
}

// A queueHeap is a heap of queues that are not empty, by their best offers.
type queueHeap []*offerQueue

func (h *queueHeap) Len() int { return len(*h) }

func (h *queueHeap) Less(i, j int) bool {
	return compareOffers(&(*h)[i].offers[0].Offer, &(*h)[j].offers[0].Offer) < 0
}

func (h *queueHeap) Swap(i, j int) {
	queues := *h
	queues[i], queues[j] = queues[j], queues[i]
	queues[i].index, queues[j].index = i, j
}

func (h *queueHeap) Push(x any) {
	q, _ := x.(*offerQueue)
	q.index, *h = len(*h), append(*h, q)
}

func (h *queueHeap) Pop() any {
	queues, last := *h, len(*h)-1
	queues[last].index = -1
	queues[last], *h = nil, queues[:last]
	return nil
}
