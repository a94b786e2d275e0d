package durable

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// KindPrefix begins the kind by which a node announces that it handles an event as a durable one.
// The event's name follows.
const KindPrefix = "_durable:"

// During a rollout, nodes with different versions of a handler own runs. A node whose handler makes
// another plan than the journal has cannot continue the run. It passes the run on: it releases it
// and stops offering the event for offerPause. When all nodes have had the run, it is parked. A
// node that joins retries such parked runs, since it may have the version that began them.

const (
	// offerPause is how long a node leaves the runs of an event to other nodes.
	offerPause = time.Second
	// maxPassed is how many passed runs a node remembers.
	maxPassed = 10_000
)

// passedRuns records the runs that this node has passed on. Client.mu guards it.
type passedRuns struct {
	to          map[runPoint]map[uint64]bool // the lives of the nodes that could take a run
	pausedKinds map[string]int               // events that are not offered now, with their number of pauses
}

// A runPoint is a run, and how far it has come. If a run returns to this node at another point, some node was able to
// go on with it. All nodes then have a new turn.
type runPoint struct {
	id      string
	round   uint64
	records int // in its journal, without those that a node may add although it cannot go on
}

func pointOf(l *Lease) runPoint {
	at := runPoint{id: l.ID, round: l.Round}
	ofPlans := map[uint32]int{}
	for _, u := range l.Units {
		_, records, _ := journal.Parse(u) // a unit that this node cannot read counts as empty
		for i := range records {
			switch r := &records[i]; r.Kind {
			case journal.Value:
				if r.Name != journal.ParkedValue && r.Name != journal.ExactValue && r.Name != journal.LenientValue {
					at.records++
				}
			case journal.Planned, journal.Slept, journal.Stopped, journal.Closed, journal.Stored:
				at.records++
			case journal.Adopted: // a node with other targets repeats the plan's records after this one
				at.records -= ofPlans[r.Plan]
				ofPlans[r.Plan] = 0
			default:
				at.records++
				ofPlans[r.Plan]++
			}
		}
	}
	return at
}

// passOn pauses the offer of a run's event so that another node gets the run. It reports false if
// all nodes that handle the event have had their turn.
func (c *Client) passOn(r *ownedRun) bool {
	if c.node.Ledger.Alone() || c.node.MembersHandling == nil {
		return false
	}
	kind, at := r.granted.Kind, pointOf(&r.granted)
	others := slices.DeleteFunc(slices.Clone(c.node.MembersHandling(KindPrefix+kind)), func(m *members.Member) bool { return m.Name == c.node.Name })

	c.mu.Lock()
	defer c.mu.Unlock()
	p := &c.passed
	had := p.to[at]
	fresh := slices.ContainsFunc(others, func(m *members.Member) bool { return !had[m.Life] })
	if !fresh || c.leaving || c.leftErr != nil {
		return false
	}

	if had == nil {
		if p.to == nil || len(p.to) >= maxPassed {
			p.to, p.pausedKinds = map[runPoint]map[uint64]bool{}, map[string]int{}
		}
		had = map[uint64]bool{}
		p.to[at] = had
	}
	for _, m := range others {
		had[m.Life] = true
	}

	p.pausedKinds[kind]++
	c.sendOffer()
	time.AfterFunc(offerPause, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if p.pausedKinds[kind]--; p.pausedKinds[kind] <= 0 {
			delete(p.pausedKinds, kind)
			if c.leftErr == nil && !c.leaving && c.exec.Session() != 0 {
				c.sendOffer()
			}
		}
	})
	return true
}

// offeredKinds returns the events that are offered, and neither paused nor withheld. It is called with mu held.
func (c *Client) offeredKinds() []string {
	if len(c.passed.pausedKinds)+len(c.use.withheld) == 0 {
		return c.kinds
	}

	kinds := slices.DeleteFunc(slices.Clone(c.kinds), func(k string) bool { return c.passed.pausedKinds[k]+c.use.withheld[k] > 0 })
	if len(kinds) == 0 && len(c.kinds) > 0 {
		return []string{ExecutorName} // matches no event; the node keeps its leases
	}
	return kinds
}

// retryParked retries parked runs, once for each set of offered events. It is called with mu held.
func (c *Client) retryParked() {
	if len(c.kinds) > 0 && !slices.Equal(c.retriedKinds, c.kinds) && !c.node.Ledger.Alone() {
		c.retriedKinds = c.kinds
		c.node.Pool.Go((*retryParkedTask)(c))

		time.AfterFunc(offerPause, func() { // others may have parked more before they knew of this node
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.leftErr == nil && !c.leaving {
				c.node.Pool.Go((*retryParkedTask)(c))
			}
		})
	}
}

// retryParkedTask retries the runs of this node's events that were parked because they need
// another version of their handler.
type retryParkedTask Client

// Run implements runner.Task.
func (r *retryParkedTask) Run() {
	(*Client)(r).retryParkedFor(func(reason string) bool {
		// This version may also have chosen what becomes of the steps of a failed run.
		return journal.NeedsOtherVersion(reason) || strings.HasPrefix(reason, journal.EffectsStand)
	})
}

// retryParkedFor retries the parked runs of this node's events whose reason matches. After an error it gives up.
func (c *Client) retryParkedFor(matches func(reason string) bool) {
	c.mu.Lock()
	kinds := slices.Clone(c.kinds)
	c.mu.Unlock()

	q := ledger.Query{What: proto.QueryTasks, Executor: ExecutorName, State: "parked", Limit: pageSize}
	for {
		p, err := c.queryPage(c.exec.Context(), q)
		if err != nil {
			return // the next node that joins tries again
		}

		for i := range p.Tasks {
			t := &p.Tasks[i]
			if !slices.Contains(kinds, t.Kind) || !matches(t.Reason) {
				continue
			}
			if c.isLeaving() { // the run would wait for a node, and no longer show why it was parked
				return
			}
			if _, err := c.do(c.exec.Context(), t.ID, proto.Op{Verb: proto.VerbTaskOperate, A: proto.TaskRetry, Key: []byte(t.ID)}, false); err != nil && c.exec.Context().Err() != nil {
				return
			}
		}

		if q.After = p.Next; q.After == "" {
			return
		}
	}
}

// RetryMisfitsWhen retries the runs that are parked because no worker fits one of their steps, once hasNewWorker
// returns true. A worker need not handle the event, and so does not retry them when it joins. Calls with the same key
// have the same condition.
func (c *Client) RetryMisfitsWhen(key string, hasNewWorker func() bool) {
	if _, watched := c.misfitWatches.LoadOrStore(key, true); watched {
		return
	}

	c.Background(func(ctx context.Context) {
		// A run that was parked just now may not be in the ledger yet, hence the second search.
		for searches := 0; searches < 2; {
			select {
			case <-time.After(offerPause):
			case <-ctx.Done():
				return
			}

			if searches == 0 {
				if !hasNewWorker() {
					continue
				}
				c.misfitWatches.Delete(key)
			}
			c.retryParkedFor(func(reason string) bool { return strings.HasPrefix(reason, journal.NoWorkerFits) })
			searches++
		}
	})
}

func (c *Client) isLeaving() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leaving
}
