package durable

import (
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/membership/members"
	"github.com/distgear/distgear/internal/runs/journal"
)

// Durable begins the kind by which nodes say that an event they handle is durable.
const KindPrefix = "_durable:"

// While a program is replaced, nodes with several versions of a handler own runs. One that cannot
// go on with a run, since its handler makes another plan, leaves it to the others: it offers the
// event to the ledger again only after passTime. When all have had it the run is parked. A node
// that joins has the parked ones tried again: it may be of the version that made them.

const (
	// passTime is how long others are leased the runs of an event.
	passTime = time.Second
	// maxPassed is of how many runs a node remembers to whom it left them.
	maxPassed = 10_000
)

// passed are the runs that this node has left to others. The desk's mutex guards it.
type passed struct {
	to   map[string]map[uint64]bool // the nodes that handled the event then, by run
	rest map[string]int             // kinds that are not offered for a while
}

// passOn leaves a run to another node that handles its event and has not had it; false: there is
// none.
func (d *Client) passOn(a *owned) bool {
	if d.h.Room.Ledger.Alone() || d.h.Room.MembersHandling == nil {
		return false
	}
	kind, id := a.given.Kind, a.given.ID
	others := slices.DeleteFunc(slices.Clone(d.h.Room.MembersHandling(KindPrefix+kind)), func(m *members.Member) bool { return m.Name == d.h.Room.Name })
	d.mu.Lock()
	defer d.mu.Unlock()
	p := &d.passed
	had := p.to[id]
	fresh := slices.ContainsFunc(others, func(m *members.Member) bool { return !had[m.Life] })
	if !fresh || d.leaving || d.left != nil {
		return false
	}
	if had == nil {
		if p.to == nil || len(p.to) >= maxPassed {
			p.to, p.rest = map[string]map[uint64]bool{}, map[string]int{}
		}
		had = map[uint64]bool{}
		p.to[id] = had
	}
	for _, m := range others {
		had[m.Life] = true
	}
	p.rest[kind]++
	d.tellOffer()
	time.AfterFunc(passTime, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if p.rest[kind]--; p.rest[kind] <= 0 {
			delete(p.rest, kind)
			if d.left == nil && !d.leaving && d.session != 0 {
				d.tellOffer()
			}
		}
	})
	return true
}

// offered are the kinds that the ledger may lease runs of to this node now.
func (d *Client) offered() []string {
	if len(d.passed.rest) == 0 {
		return d.kinds
	}
	kinds := slices.DeleteFunc(slices.Clone(d.kinds), func(k string) bool { return d.passed.rest[k] > 0 })
	if len(kinds) == 0 && len(d.kinds) > 0 {
		return []string{ExecutorName} // it keeps what it has
	}
	return kinds
}

// tryParked has parked runs tried again, once for the kinds that are offered now. It is called
// with mu held.
func (d *Client) tryParked() {
	if len(d.kinds) > 0 && !slices.Equal(d.tried, d.kinds) && !d.h.Room.Ledger.Alone() {
		d.tried = d.kinds
		d.h.Room.Pool.Go((*retrier)(d))
		time.AfterFunc(passTime, func() { // others may have parked more before they knew of this node
			d.mu.Lock()
			defer d.mu.Unlock()
			if d.left == nil && !d.leaving {
				d.h.Room.Pool.Go((*retrier)(d))
			}
		})
	}
}

// retrier has the parked runs tried again that this node may be able to go on with.
type retrier Client

// Run implements runner.Task.
func (r *retrier) Run() {
	d := (*Client)(r)
	d.mu.Lock()
	kinds := slices.Clone(d.kinds)
	d.mu.Unlock()
	q := ledger.Query{What: proto.QueryTasks, Executor: ExecutorName, State: "parked", Limit: listed}
	for {
		p, err := d.page(d.ctx, q)
		if err != nil {
			return // whoever joins next asks again
		}
		for i := range p.Tasks {
			t := &p.Tasks[i]
			if !slices.Contains(kinds, t.Kind) || !journal.NeedsOtherVersion(t.Reason) {
				continue
			}
			if _, err := d.ask(d.ctx, t.ID, proto.Op{Verb: proto.VerbTaskOperate, A: proto.TaskRetry, Key: []byte(t.ID)}, false); err != nil && d.ctx.Err() != nil {
				return
			}
		}
		if q.After = p.Next; q.After == "" {
			return
		}
	}
}
