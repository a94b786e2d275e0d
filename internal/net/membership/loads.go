package membership

import (
	"context"
	"encoding/binary"
	"iter"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/net/membership/members"
)

// Loads change all the time, and sending each to every node would grow with the square of the
// nodes. So a node asks for the loads that it needs, with its beats, and the answer has those that
// have changed since it last asked:
//
//	in a small cluster                       all of each load, with every beat
//	if it has chosen among members lately    the commands in flight, with every beat
//	when a program lists the members         all of each load, once
const (
	// smallCluster is the number of live members up to which each node can afford a message from or
	// about each other one.
	smallCluster = 64

	// placingFor is how long a node asks for the commands in flight after it has chosen a member.
	placingFor = time.Hour

	// maxLoadBytes keeps the answer to a beat far below the size of a message. One that is too large
	// would renew no lease.
	maxLoadBytes = 256 << 10

	// loadsTimeout is how long RefreshLoads waits for the hub.
	loadsTimeout = 250 * time.Millisecond
)

// loadStatus says how far a node knows the loads. It is part of the session's status.
type loadStatus struct {
	term     uint64    // of the hub that has counted the two positions
	whole    uint64    // LoadQuery.Since for whole loads
	inFlight uint64    // the same for the commands in flight
	wholeAt  time.Time // how old the whole loads in the view are at most, roughly
	wantedAt time.Time // when RefreshLoads last asked for them
}

// loadAnswer is the loads in the answer to a beat.
type loadAnswer struct {
	query    LoadQuery
	term     uint64
	position uint64
	data     []byte
	sent     time.Time // the beat
}

// AppendLoads appends loads by life, for BeatReply.Loads. Unless whole is set, it appends only the
// commands in flight. The counts by kind that would exceed maxLoadBytes are left out.
func AppendLoads(b []byte, loads iter.Seq2[uint64, *members.Load], whole bool) []byte {
	for life, l := range loads {
		b = binary.LittleEndian.AppendUint64(b, life)
		if !whole {
			b = binary.AppendVarint(b, int64(l.InFlight))
			continue
		}

		before := len(b)
		if b = appendLoad(b, l); len(b) > maxLoadBytes {
			brief := *l
			brief.Kinds = nil
			b = appendLoad(b[:before], &brief)
		}
	}
	return b
}

// NotePlacement records that this node chooses among the members by their load. It is cheap.
func (s *Session) NotePlacement() {
	if !s.placed.Load() && !s.placed.Swap(true) && !s.placing.Load() && s.large.Load() {
		signal(s.beatNow)
	}
}

// RefreshLoads returns when the loads in the view are no older than the time between two beats. It
// gives up when ctx ends or the hub does not answer at once. In a small cluster it never waits.
func (s *Session) RefreshLoads(ctx context.Context) {
	now := time.Now()
	oldest := now.Add(-s.TTL() / 5)
	st := s.currentStatus()
	if !s.large.Load() || st.loads.wholeAt.After(oldest) || !s.Valid(now) || !s.cfg.Conn.Up() {
		return
	}

	var deadline time.Time
	s.updateStatus(func(st *status) {
		if st.loads.wantedAt.Before(oldest) { // otherwise this call shares the request of another
			st.loads.wantedAt = now
			signal(s.beatNow)
		}
		deadline = st.loads.wantedAt.Add(loadsTimeout)
	})

	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	_ = s.awaitStatus(ctx, func(st *status) (bool, error) { return st.loads.wholeAt.After(oldest), nil }) // older loads will do
}

// loadQuery returns which loads the next beat asks for, or nil.
func (b *beater) loadQuery(now time.Time) *LoadQuery {
	s := b.session
	if s.placed.Swap(false) {
		b.placesUntil = now.Add(placingFor)
	}
	placing := now.Before(b.placesUntil)
	s.placing.Store(placing)

	st := s.currentStatus()
	switch known := st.loads; {
	case st.viewOf != b.hub: // the view will have the loads
	case !s.large.Load() || known.wantedAt.After(known.wholeAt):
		return &LoadQuery{Term: known.term, Since: known.whole, Whole: true}
	case placing:
		return &LoadQuery{Term: known.term, Since: known.inFlight}
	}
	return nil
}

// applyLoads applies the loads in the answer to a beat.
func (f *follower) applyLoads(a *loadAnswer) {
	known := f.session.currentStatus().loads
	sameTerm := a.term == known.term
	if sameTerm && a.position < known.inFlight {
		return // a later answer has overtaken it
	}

	// The loads are asked for again if the view has been fetched meanwhile, or lacks a member yet.
	since := known.inFlight
	if a.query.Whole {
		since = known.whole
	}
	complete := a.query.Term != a.term || sameTerm && a.query.Since <= since

	r := binenc.NewReader(a.data)
	for len(r.Rest()) > 0 {
		m := f.lives[r.Fixed64()]
		var load members.Load
		if m != nil {
			load = m.Load
		}
		if a.query.Whole {
			load = readLoad(&r)
		} else {
			load.InFlight = int(r.Varint())
		}

		if m == nil || r.Bad() {
			complete = false
			continue
		}
		f.setLoad(m, load)
	}

	f.publish() // before RefreshLoads returns
	f.session.updateStatus(func(st *status) {
		l := &st.loads
		if !sameTerm {
			l.term, l.whole, l.inFlight = a.term, 0, 0
		}
		if complete {
			l.inFlight = a.position
		}
		if complete && a.query.Whole {
			l.whole = a.position
		}
		if a.query.Whole {
			l.wholeAt = a.sent
		}
	})
}

// setLoad replaces a member by one with another load. OnChange is not called for that.
func (f *follower) setLoad(m *members.Member, load members.Load) {
	n := *m
	n.Load = load
	f.store(&n)
}
