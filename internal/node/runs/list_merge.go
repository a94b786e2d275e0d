package runs

import (
	"math"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/record"
)

// listClockSkew is how far the clocks of nodes and the hub may differ for a list of several pages. Runs that began
// within it may be listed out of order.
const listClockSkew = time.Second

// listing merges the pages of the ledger and of the nodes. It takes the runs of each in their order, so two places
// say how far it has come, and another listing can begin there. It reads a further page only when the runs before
// that page are taken.
//
// The ledger and the owner both list a durable run. The run is taken at its place in the ledger, and the node only
// adds details. Its place among the nodes' runs would not do: that changes when the run starts, and when the
// node forgets it.
type listing struct {
	Finder

	filter  filter
	began   time.Time
	states  []string // of the tasks that the ledger lists; "" stands for all
	byState bool     // the ledger lists only the runs whose state may match

	at      listPlace // the runs up to here are taken
	resumed bool      // the listing has begun at a cursor

	queries  []*ledgerCursor     // the queries of the ledger that have runs or further pages
	inLedger map[uint64]struct{} // the numbers of the runs that were taken outside the ledger's archive

	nodes        []nodeCursor              // the nodes that have further pages
	skippedNodes bool                      // their runs before the cursor were not read
	fromNodes    []*nodeRun                // the runs that are read and follow at.nodes, in order
	onNodes      map[record.RunID]*nodeRun // of all runs that are read, the latest record
	leftToLedger []*nodeRun                // the runs that were passed because they are durable
	taken        map[record.RunID]bool     // of the runs that a node has listed, or may yet list

	ledgerErr error    // why a page of the ledger is missing
	silent    []string // the nodes of which a page is missing
}

// ledgerCursor is one query of the ledger, and says where it continues.
type ledgerCursor struct {
	event string // empty: any

	tasks []proto.TaskState // read and not yet taken
	after string
	done  bool // no page follows
}

// place returns the place up to which the query has no further run.
func (c *ledgerCursor) place() ledgerPlace {
	if len(c.tasks) > 0 {
		return placeOfTask(&c.tasks[0]).previous()
	}
	return parseLedgerPlace(c.after)
}

// nodeCursor says where the list of a node continues.
type nodeCursor struct {
	at    membership.Place
	after listCursor
}

// nodeRun is a run as a node lists it.
type nodeRun struct {
	record.Run
	durable bool
}

// key returns the run's key in the maps of a listing. A run that is not durable may have the ID of another run, and
// is then listed beside it.
func (r *nodeRun) key() record.RunID {
	if r.durable {
		return r.ID
	}
	return r.ID + " " + record.RunID(r.Event) // no ID has a space
}

func (r *nodeRun) place() listCursor { return listCursor{r.Started.UnixNano(), r.ID} }

// placedRun is a run that matches, with the place at which the list continues after it.
type placedRun struct {
	record.Run
	next listPlace
}

// missingPage says what a listing must read before it can take a further run. The zero value means that the list
// is complete.
type missingPage struct {
	query *ledgerCursor
	nodes bool
}

// takeReady takes the runs that no unread page precedes, and returns those that match the filter.
func (l *listing) takeReady() (ready []placedRun, _ missingPage) {
	add := func(rec record.Run, ok bool) {
		if ok && record.Query(l.filter).Matches(&rec) {
			ready = append(ready, placedRun{rec, l.at})
		}
	}

	for {
		q := l.firstQuery()
		var head record.Run
		if q != nil {
			if len(q.tasks) == 0 {
				return ready, missingPage{query: q}
			}
			head = l.describe(&q.tasks[0])
		}

		read, more := l.nodesRead()
		switch n := l.firstOfNodes(); {
		case n != nil && (q == nil || !n.Started.Before(head.Started)):
			add(l.takeFromNodes())
		case more && (q == nil || head.Started.UnixNano() <= read.Started):
			return ready, missingPage{nodes: true}
		case q == nil:
			for _, n := range l.unlistedByLedger() {
				add(n.Run, l.markTaken(n.ID))
			}
			return ready, missingPage{}
		case l.skippedNodes && head.State == record.Running && !l.isReadFromOwner(&q.tasks[0]):
			// Only the owner knows the state. A run that began long after its raise is before the cursor there.
			l.beginNodes(listCursor{})
		default:
			add(head, l.takeFromLedger(q))
		}
	}
}

// isReadFromOwner reports whether the record of a leased run is that of its owner. An earlier owner may have one too.
func (l *listing) isReadFromOwner(t *proto.TaskState) bool {
	n := l.onNodes[record.RunID(t.ID)]
	return n != nil && string(n.Node) == t.Node
}

// firstQuery returns the query that may have the ledger's next run, or nil if there is none. It moves the list's
// place up to that run, so that a later listing does not search the gap again.
func (l *listing) firstQuery() (first *ledgerCursor) {
	l.queries = slices.DeleteFunc(l.queries, func(q *ledgerCursor) bool { return q.done && len(q.tasks) == 0 })

	at := ledgerPlace{part: pastLedger}
	for _, q := range l.queries {
		if p := q.place(); p.compare(at) < 0 || p == at && len(q.tasks) > 0 {
			first, at = q, p
		}
	}
	l.passLedger(at)
	return first
}

// passLedger moves the list's place in the ledger forward.
func (l *listing) passLedger(to ledgerPlace) {
	if to.compare(l.at.ledger) > 0 {
		l.at.ledger = to
	}
}

// describe returns the record of a run in the ledger, with what its node knows.
func (l *listing) describe(t *proto.TaskState) record.Run {
	inLedger := recordFromTask(t)
	n := l.onNodes[inLedger.ID]
	if n == nil {
		return inLedger
	}

	// A node knows when the run has started, but not when it was raised. The list is in the order of the raises, and
	// the times must agree with that.
	rec := mergeRecords(inLedger, n.Run)
	if l.filter.hasTime() || rec.Started.Sub(inLedger.Started) > listClockSkew {
		rec.Started = inLedger.Started
	}
	return rec
}

// mergeRecords returns the record of the source that knows more.
func mergeRecords(inLedger, onNode record.Run) record.Run {
	switch state := inLedger.State; {
	case state.Final() != onNode.State.Final(), state == record.Waiting, state == record.Parked, state == record.Stuck:
		return inLedger
	case state.Final() && (onNode.State != state || inLedger.Ended.Sub(onNode.Ended) > listClockSkew):
		return inLedger // another node has undone or retried the run since
	}

	onNode.Durable, onNode.Labels = true, inLedger.Labels
	return onNode
}

// takeFromLedger takes the first run of a query, and reports whether the list lacks it so far.
func (l *listing) takeFromLedger(q *ledgerCursor) bool {
	t := &q.tasks[0]
	q.tasks = q.tasks[1:]
	l.passLedger(placeOfTask(t))

	// A run comes again if it has moved to the archive.
	if _, listed := l.inLedger[t.Number]; listed {
		return false
	}
	if t.Archived == "" {
		l.inLedger[t.Number] = struct{}{}
	}
	return l.markTaken(record.RunID(t.ID))
}

// markTaken notes that a run is taken if a node may list it, and reports whether that is the first time.
func (l *listing) markTaken(id record.RunID) bool {
	if l.taken[id] {
		return false
	}
	if l.onNodes[id] != nil || len(l.nodes) > 0 {
		l.taken[id] = true
	}
	return true
}

// nodesRead returns the place up to which all nodes were read, and reports whether one has further pages.
func (l *listing) nodesRead() (read listCursor, more bool) {
	for i, n := range l.nodes {
		if n.after == (listCursor{}) {
			return listCursor{Started: math.MaxInt64}, true
		}
		if i == 0 || n.after.compare(read) < 0 {
			read = n.after
		}
	}
	return read, len(l.nodes) > 0
}

// firstOfNodes returns the nodes' next run, or nil if there is none or an unread page may precede it.
func (l *listing) firstOfNodes() *nodeRun {
	if read, more := l.nodesRead(); len(l.fromNodes) == 0 || more && l.fromNodes[0].place().compare(read) > 0 {
		return nil
	}
	return l.fromNodes[0]
}

// takeFromNodes takes the nodes' next run, and reports whether it belongs into the list at this place.
func (l *listing) takeFromNodes() (record.Run, bool) {
	n := l.fromNodes[0]
	l.fromNodes, l.at.nodes = l.fromNodes[1:], n.place()

	if n.durable {
		l.leftToLedger = append(l.leftToLedger, n)
		return n.Run, false
	}
	return n.Run, l.markTaken(n.key())
}

// unlistedByLedger returns the durable runs for which a node's record must do, unless they are taken: the ledger
// has not answered, or has forgotten them before the node did.
func (l *listing) unlistedByLedger() []*nodeRun {
	// A node knows neither the labels of a durable run nor when it was raised, and may remember an old state.
	// An earlier listing may have taken the run.
	if l.resumed || l.ledgerErr == nil && (l.byState || l.filter.hasTime() || len(l.filter.Labels) > 0) {
		return nil
	}
	if l.ledgerErr != nil {
		return l.leftToLedger
	}

	// A run that was raised since the ledger's first page would be the newest, and come last.
	return slices.DeleteFunc(l.leftToLedger, func(n *nodeRun) bool { return n.Started.After(l.began) })
}
