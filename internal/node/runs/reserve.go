package runs

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/record"
)

// A Reservation keeps other nodes from beginning a run that is not durable, and whose ID the raiser has chosen. It
// lasts from Registry.Reserve until the run has begun, or until Release. See docs/adr/event-ids.md.
//
//  1. The node records the reservation.
//  2. It waits until its session is valid, unless it has no rival, and its own view shows it as a rival: see membership.View.Rivals. All
//     nodes see the changes of members in one order, so of any two rivals at least one then sees the other.
//  3. It asks all other rivals. A rival answers idFree only if it has neither the run nor a reservation, and
//     sees the asker in its view. So that rival will ask back if it reserves the ID later.
//  4. If all have answered idFree, the run begins here. After idTaken, the raise goes to that rival.
//
// Of two nodes with a reservation, the one with the lower life answers idTaken, and the other one idUndecided. So
// one of them gives way, and the other asks again.
//
// Hashing the ID to one node does not work: that node changes with each join, and nodes learn of a join at
// different times.
type Reservation struct {
	registry *Registry
	id       record.RunID
	ended    chan struct{} // made by the first waiter; guarded by Registry.mu
}

// The answers to kindReserve.
const (
	idFree      = 'f'
	idTaken     = 't'
	idUndecided = 'u' // ask again; also stands for a rival that has not answered
)

// A Detour says that another node has a run, or is about to begin it.
type Detour struct{ To membership.Place }

// Error implements error.
func (d *Detour) Error() string { return fmt.Sprintf("node %s has the run", d.To.Node) }

// Report returns the report that sends the raiser to the other node.
func (d *Detour) Report() wire.Report {
	rep := fault.NeverRan(fmt.Errorf("%w: %w", fault.ErrNoNode, d), fault.Refused)
	rep.Payload = appendLifeAndText(d.To.Life, string(d.To.Node))
	return rep
}

// DetourOf returns the node that Detour.Report has named. It reports false for other reports.
func DetourOf(rep *wire.Report) (to membership.Place, ok bool) {
	if rep.Outcome != wire.NeverRan {
		return to, false
	}
	life, name, ok := cutLifeAndText(rep.Payload)
	return membership.Place{Node: cluster.NodeName(name), Life: life}, ok
}

func appendLifeAndText(life transport.ID, text string) []byte {
	return append(binary.LittleEndian.AppendUint64(make([]byte, 0, 8+len(text)), uint64(life)), text...)
}

func cutLifeAndText(b []byte) (life transport.ID, text string, ok bool) {
	if len(b) <= 8 {
		return 0, "", false
	}
	return transport.ID(binary.LittleEndian.Uint64(b)), string(b[8:]), true
}

// Has reports whether this node remembers a run that is not durable, or has reserved its ID.
func (g *Registry) Has(id record.RunID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.runs[id] != nil || g.reserved[id] != nil
}

// Remembers reports whether this node has a run with an ID that is not durable.
func (g *Registry) Remembers(id record.RunID) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.runs[id] != nil
}

// Reserve returns when this node has the run with an ID, or may begin it. The caller must release the reservation.
//
// The error is a *Detour if another node has the run. It wraps fault.ErrNoNode if a rival or the hub has not
// answered within patience. It is fault.ErrLeft if this node stops, or if it lacks the run and mayBegin is not set.
func (g *Registry) Reserve(event string, id record.RunID, mayBegin bool, patience time.Duration) (*Reservation, error) {
	deadline := time.Now().Add(patience)

	// A run that the node has is reserved too: the node may forget the run before Begin finds it.
	g.mu.Lock()
	g.awaitReservation(id, nil)
	r, known := &Reservation{registry: g, id: id}, g.runs[id] != nil
	g.reserved[id] = r
	g.mu.Unlock()

	var err error
	switch {
	case known:
	case !mayBegin:
		err = fault.ErrLeft
	default:
		err = g.askRivals(event, id, deadline)
	}
	if err != nil {
		r.Release()
		return nil, err
	}
	return r, nil
}

// Release ends the reservation, unless the beginning of the run has done so.
func (r *Reservation) Release() {
	g := r.registry
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.reserved[r.id] == r {
		g.endReservation(r.id)
	}
}

// endReservation ends the reservation of an ID, if there is one. It is called with mu held.
func (g *Registry) endReservation(id record.RunID) {
	if r := g.reserved[id]; r != nil {
		delete(g.reserved, id)
		if r.ended != nil {
			close(r.ended)
		}
	}
}

// awaitReservation waits until an ID is not reserved, or cancel is closed. It is called with mu held, and unlocks
// mu meanwhile.
func (g *Registry) awaitReservation(id record.RunID, cancel <-chan struct{}) {
	for r := g.reserved[id]; r != nil; r = g.reserved[id] {
		if r.ended == nil {
			r.ended = make(chan struct{})
		}

		g.mu.Unlock()
		select {
		case <-r.ended:
			g.mu.Lock()
		case <-cancel:
			g.mu.Lock()
			return
		}
	}
}

// askRivals returns nil once all rivals have answered idFree.
func (g *Registry) askRivals(event string, id record.RunID, deadline time.Time) error {
	var free []transport.ID
	var incarnation uint64 // of this node, when it got the answers in free

	for pause := time.Millisecond; ; {
		rivals, valid := g.host.Rivals(event)
		self := slices.IndexFunc(rivals, func(m *members.Member) bool { return transport.ID(m.Life) == g.host.Here.Life })

		// The only handler goes on while the hub is away, as a server on one machine expects. Waiting would save little:
		// a handler that joins meanwhile does not ask a node that is lost.
		admitted := self >= 0 && (valid || len(rivals) == 1)

		var open []membership.Place
		if admitted {
			if rivals[self].Incarnation != incarnation { // the others have not asked this node while it was lost
				free, incarnation = nil, rivals[self].Incarnation
			}
			for i, m := range rivals {
				if i != self && !slices.Contains(free, transport.ID(m.Life)) {
					open = append(open, membership.PlaceOf(m))
				}
			}
			if len(open) == 0 {
				return nil
			}
		}
		if !time.Now().Before(deadline) {
			return undecidedError(id, open)
		}

		answeredFree, err := g.askEach(open, event, id, deadline)
		if err != nil {
			return err
		}
		if free = append(free, answeredFree...); admitted && len(answeredFree) == len(open) {
			continue
		}

		select {
		case <-time.After(pause):
			pause = min(2*pause, PlacementRetry)
		case <-g.host.Stop:
			return fault.ErrLeft
		}
	}
}

// undecidedError is the error of a reservation that has waited in vain for some rivals, or else for the hub.
func undecidedError(id record.RunID, silent []membership.Place) error {
	missing := "the hub, which knows the nodes that may have it"
	if len(silent) > 0 {
		var names []string
		for _, at := range silent {
			names = append(names, string(at.Node))
		}
		missing = fault.Names(names) + ", which may have it"
	}
	return fmt.Errorf("%w: run %s was not begun, because no response came from %s: raise it again with the same ID", fault.ErrNoNode, id, missing)
}

// askEach asks rivals at once, and returns those that have answered idFree, or a *Detour.
func (g *Registry) askEach(rivals []membership.Place, event string, id record.RunID, deadline time.Time) (free []transport.ID, err error) {
	answered := make(chan *rivalQuestion, len(rivals)) // an answer never blocks the transport
	c := wire.Command{Kind: kindReserve, Key: string(id), Input: appendLifeAndText(g.host.Here.Life, event)}
	for _, at := range rivals {
		q := &rivalQuestion{host: g.host, at: at, id: id, deadline: deadline, answered: answered}
		q.send(&c)
	}

	for range rivals {
		select {
		case q := <-answered:
			switch q.answer {
			case idFree:
				free = append(free, q.at.Life)
			case idTaken:
				return nil, &Detour{q.at}
			}
		case <-g.host.Stop:
			return nil, fault.ErrLeft
		}
	}
	return free, nil
}

// A rivalQuestion asks one rival about an ID. It sends itself to answered, once.
type rivalQuestion struct {
	host     *Host
	at       membership.Place
	id       record.RunID
	deadline time.Time
	answered chan<- *rivalQuestion

	answer byte
}

func (q *rivalQuestion) send(c *wire.Command) {
	if _, err := q.host.SendCommand(q.at, c, time.Time{}, max(time.Until(q.deadline), time.Millisecond), q); err != nil {
		q.finish(idUndecided)
	}
}

func (q *rivalQuestion) finish(answer byte) {
	q.answer = answer
	q.answered <- q
}

// Report implements transport.Receiver.
func (q *rivalQuestion) Report(rep wire.Report) {
	if rep.Late {
		return
	}

	err := q.host.ReportError(rep, q.at.Node, kindReserve)
	switch {
	case err == nil && len(rep.Payload) == 1:
		q.finish(rep.Payload[0])
	default:
		q.finish(idUndecided)
	}
}

// serveReserve answers a rival that has reserved the ID in c.Key.
func (g *Registry) serveReserve(_ context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	asker, event, ok := cutLifeAndText(c.Input)
	if !ok {
		return nil, fmt.Errorf("%w: a reservation for no event", fault.ErrInvalid)
	}
	if !g.host.Handles(event) { // a leaving node is asked about all events
		return []byte{idFree}, nil
	}

	// The view is read first: a reservation that this answer misses then finds the asker there.
	rivals, _ := g.host.Rivals(event)
	seesAsker := slices.ContainsFunc(rivals, func(m *members.Member) bool { return transport.ID(m.Life) == asker })

	g.mu.Lock()
	known, reserved := g.runs[record.RunID(c.Key)] != nil, g.reserved[record.RunID(c.Key)] != nil
	g.mu.Unlock()

	switch {
	case known, reserved && g.host.Here.Life < asker:
		return []byte{idTaken}, nil
	case reserved, !seesAsker:
		return []byte{idUndecided}, nil
	}
	return []byte{idFree}, nil
}
