package fsm

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// SessionInfo describes a session.
type SessionInfo struct {
	ID   machine.Session
	Name string // of the node
	TTL  time.Duration

	Stamp uint64 // the highest of its entries
}

// Sessions returns the sessions, sorted by ID. The result is not nil.
func (s *State) Sessions() []SessionInfo {
	all := make([]SessionInfo, 0, len(s.sessions))
	for _, id := range slices.Sorted(maps.Keys(s.sessions)) {
		if ses := s.sessions[id]; !ses.isEnding() {
			all = append(all, SessionInfo{id, ses.name, proto.TTL(ses.ttl), ses.stamp})
		}
	}
	return all
}

// Limits of the items in a page, and of the details of one object.
const (
	defaultListed = 100
	maxListed     = 1000
	maxPerLock    = 64 // holders, places and waiters each
	maxOpeners    = 16
)

// Totals returns the numbers of sessions and objects.
func (s *State) Totals() (sessions, objects int) { return len(s.sessions), len(s.names) }

// Page answers a query; ok is false if q.What is unknown. It visits every name once. With a million
// objects that takes 0.15 s (BenchmarkPage_OfAMillion), so the writer calls PageInSlices. A page of a search for runs
// ends after one slice instead.
func (s *State) Page(q proto.Query) (p proto.Page, ok bool) {
	return s.PageInSlices(q, nil)
}

// namesPerSlice is how many names PageInSlices visits between two pauses.
const namesPerSlice = 1 << 14

// PageInSlices is Page, but calls pause now and then, during which the state may change. The page describes
// its objects as they are at the end, and may lack one that was created meanwhile. If pause returns false,
// there is no page. pause may be nil.
func (s *State) PageInSlices(q proto.Query, pause func() bool) (p proto.Page, ok bool) {
	if q.Limit <= 0 {
		q.Limit = defaultListed
	}
	q.Limit = min(q.Limit, maxListed)
	p.Now = s.now

	if q.What == proto.QuerySummary {
		s.summarize(&p, q)
		return p, true
	}
	if q.What == proto.QuerySessions {
		s.pageSessions(&p, q)
		return p, true
	}
	if q.What == proto.QueryQuarantines {
		s.pageQuarantines(&p, q)
		return p, true
	}
	if q.What == proto.QueryPauses {
		s.pagePauses(&p, q)
		return p, true
	}
	if q.What == proto.QueryValues {
		s.pageValues(&p, q)
		return p, true
	}
	if q.What == proto.QueryTasks && q.Runs != nil {
		ok = s.searchRuns(&p, q, pause)
		return p, ok
	}
	if q.What == proto.QueryTasks {
		s.pageTasks(&p, q)
		return p, true
	}
	if q.What == proto.QuerySchedules {
		if x := s.executor(q.Executor); x != nil {
			p.Schedules, p.Next = x.Schedules(q, s.wallTime())
		}
		return p, true
	}

	var kind proto.Kind
	switch q.What {
	case proto.QueryLocks:
		kind = proto.KindLock
	case proto.QueryQueues:
		kind = proto.KindQueue
	case proto.QuerySpaces:
		kind = proto.KindSpace
	case proto.QueryExecutors:
		kind = proto.KindExecutor
	case proto.QueryObjects:
	default:
		return p, false
	}

	first := newFirstNames(q)
	listed := func(o *object) bool { return o != nil && (kind == 0 && o != s.transactions || o.kind == kind) }
	visited := 0
	for name, o := range s.names {
		if first.wants(name) && listed(o) { // the name first: reading o misses the CPU cache
			first.add(name)
		}
		if visited++; visited%namesPerSlice == 0 && pause != nil && !pause() {
			return p, false
		}
	}

	p.Now = s.now
	size := 0
	for _, name := range first.sorted() {
		if size > proto.MaxPageBytes {
			first.more = true
			break
		}

		o := s.names[name]
		size += 128 + 2*len(name)
		if p.Next = name; !listed(o) {
			continue // it went during a pause
		}
		switch q.What {
		case proto.QueryLocks:
			l := s.lockState(o)
			size += 128 * (len(l.Holders) + len(l.Queue) + len(l.Waiters))
			p.Locks = append(p.Locks, l)
		case proto.QueryQueues:
			p.Queues = append(p.Queues, queueState(o))
		case proto.QuerySpaces:
			p.Spaces = append(p.Spaces, spaceState(o))
		case proto.QueryExecutors:
			x := s.executorState(name, o.stateMachine.(*executor))
			size += 256 + 64*len(x.Unserved) + 128*(len(x.Backlogs)+len(x.Missing)) + 640*len(x.LastFailed)
			p.Executors = append(p.Executors, x)
		default:
			os := s.objectState(o)
			size += 32 * len(os.Nodes)
			p.Objects = append(p.Objects, os)
		}
	}

	if !first.more {
		p.Next = ""
	}
	return p, true
}

func queueState(o *object) proto.QueueState {
	x := &o.stateMachine.(*queue).Queue
	t, w := x.Waiting()
	claimed, rejected := x.Held()
	return proto.QueueState{Name: o.name, Length: x.Length(), Capacity: int(min(o.param, maxItems)), Takers: t, Putters: w, Claimed: claimed, Rejected: rejected}
}

// pageValues describes the object q.ID and, if it is a proto.Browser, lists its values.
func (s *State) pageValues(p *proto.Page, q proto.Query) {
	o := s.names[q.ID]
	if o == nil {
		return
	}

	p.Objects = []proto.ObjectState{s.objectState(o)}
	if b, ok := o.stateMachine.(proto.Browser[Value]); ok {
		proto.PageValues(p, q, b, func(v Value) string { return v.S })
	}
}

func (s *State) pageSessions(p *proto.Page, q proto.Query) {
	first := newFirstNames(q)
	byKey := make(map[string]*session, len(s.sessions))
	for id, ses := range s.sessions {
		key := ses.name + "\x00" + strconv.FormatUint(uint64(id), 16)
		if first.wants(key) {
			byKey[key] = ses
			first.add(key)
		}
	}

	for _, key := range first.sorted() {
		ses := byKey[key]
		p.Sessions = append(p.Sessions, proto.SessionState{Node: ses.name, ID: ses.id, TTL: proto.TTL(ses.ttl).Milliseconds(), Open: ses.open, Unacked: ses.out.size})
		p.Next = key
	}
	if !first.more {
		p.Next = ""
	}
}

// firstNames selects the q.Limit lowest names of a query from names that come in any order.
type firstNames struct {
	q     proto.Query
	names []string
	bound string // names above it are not needed; empty: no bound yet
	more  bool   // further names match the query
}

func newFirstNames(q proto.Query) *firstNames { return &firstNames{q: q} }

// wants reports whether a name matches the query and may be among the lowest.
func (f *firstNames) wants(name string) bool {
	return name > f.q.After && strings.HasPrefix(name, f.q.Prefix) && (f.bound == "" || name <= f.bound)
}

func (f *firstNames) add(name string) {
	if f.names = append(f.names, name); len(f.names) >= 4*f.q.Limit {
		f.trim()
	}
}

func (f *firstNames) trim() {
	slices.Sort(f.names)
	if len(f.names) > f.q.Limit {
		f.names, f.more = f.names[:f.q.Limit], true
		f.bound = f.names[f.q.Limit-1]
	}
}

func (f *firstNames) sorted() []string {
	f.trim()
	return slices.Compact(f.names) // a walk meets a name twice if its object went and came back
}

// nodeName returns the name of a session's node, or "" if there is no such session.
func (s *State) nodeName(id machine.Session) string {
	if ses := s.sessions[id]; ses != nil {
		return ses.name
	}
	return ""
}

func (s *State) lockState(o *object) proto.LockState {
	in := o.stateMachine.(*lock).Info()
	l := proto.LockState{Name: o.name, Param: o.param, Queued: len(in.Queue), Waiting: len(in.Waiters), Contentions: in.Contentions}
	for _, h := range limitPerLock(in.Holders) {
		l.Holders = append(l.Holders, proto.LockParty{Node: s.nodeName(h.Session), Session: h.Session, Token: h.Token, Mode: h.Mode.String(), Since: h.Since, Recalled: h.Recalled})
	}
	for _, w := range limitPerLock(in.Queue) {
		l.Queue = append(l.Queue, proto.LockParty{Node: s.nodeName(w.Session), Session: w.Session, Mode: w.Mode.String(), Since: w.Since, Try: w.Try})
	}
	for _, w := range limitPerLock(in.Waiters) {
		l.Waiters = append(l.Waiters, proto.LockWaiter{Node: s.nodeName(w.Session), Session: w.Session, Since: w.Since, Notified: w.Notified})
	}
	return l
}

func limitPerLock[E any](all []E) []E { return all[:min(len(all), maxPerLock)] }

func (s *State) objectState(o *object) proto.ObjectState {
	st := proto.ObjectState{Name: o.name, Kind: o.kind.String(), Param: o.param, Open: o.numOpeners()}
	if o.numOpeners() > 0 {
		for _, ses := range s.sessions {
			if o.handleOf(ses) == 0 {
				continue
			}
			if st.Nodes = append(st.Nodes, ses.name); len(st.Nodes) == min(o.numOpeners(), maxOpeners) {
				break
			}
		}
		slices.Sort(st.Nodes)
	}

	if tbl := s.tables[o]; tbl != nil && s.cfg.Engine != nil {
		st.OnDisk, st.DiskReads = tbl.Bytes(), tbl.Reads()
	} else if tbl != nil {
		st.InMemory = tbl.Bytes()
	}

	switch x := o.stateMachine.(type) {
	case *lock:
		in := x.Info()
		st.Entries, st.Waiting = len(in.Holders), len(in.Queue)+len(in.Waiters)
	case *queue:
		t, w := x.Queue.Waiting()
		u := x.Usage()
		st.Entries, st.Waiting, st.InMemory, st.OnDisk, st.DiskReads = x.Length(), t+w, u.InMemory, u.OnDisk, u.DiskReads
	case *sharedMap:
		u := x.Usage()
		st.Entries, st.InMemory, st.OnDisk, st.DiskReads = x.Entries(), u.InMemory, u.OnDisk, u.DiskReads
		st.DiskReadsPerSecond = s.readRate(x)
	case *tupleSpace:
		in := x.Info()
		st.Entries, st.Waiting, st.InMemory = in.Entries, in.Waiting, in.Bytes
	case *topic:
		st.Entries = x.Subscribers()
	case *executor:
		st.Entries = x.Len()
		st.InMemory, st.OnDisk = st.InMemory+x.counted.evictable, st.OnDisk+x.counted.bulk
	case *wovenProgram:
		st.Entries, st.Waiting = x.Count()
		x.describeHeap(&st)
		if x.IsState() {
			st.Kind = proto.KindOfState
			st.Received, st.Sent = x.Traffic()
		}
	case *semaphore:
		st.Entries, st.Waiting = int(x.Size()-x.Free()), x.Semaphore.Waiting()
	case *barrier:
		st.Waiting = x.Barrier.Waiting()
	case *latch:
		st.Waiting, st.Value = x.Latch.Waiting(), x.Missing()
	case *waitGroup:
		st.Waiting, st.Value = x.WaitGroup.Waiting(), x.Count()
	case *counter:
		st.Value = x.Value()
	}
	return st
}
