package broker

import (
	"maps"
	"os"
	"path"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// NATS has no hook between storing a record and acknowledging it, except the private callback with
// which a store reports its size. A marker adds itself to that callback in each store of the log, and
// reads the votes from private fields. With a version of NATS that has other fields, nothing is marked,
// and TestVerify_Cluster and TestVerify_Single fail.
const (
	markEvery = 50 * time.Millisecond // how often new stores and votes are looked for

	// The stores of a cluster are opened in the background, and are looked for more often then.
	eagerMarkEvery = 2 * time.Millisecond
	eagerMarkTime  = 2 * time.Second

	// The pause after completing the list of objects is this many times as long as that took.
	listPauseShare = 100
	maxListPause   = 10 * time.Second
)

// A marker keeps the Marks of a server up to date.
type marker struct {
	marks *Marks
	nats  *server.Server
	stop  chan struct{}
	loops sync.WaitGroup

	listIsDue chan struct{} // holds a value if the list of objects may be incomplete

	mu     sync.Mutex
	stores map[string]*markedStore // by folder
	opened time.Time               // when the server last opened its store directory
}

// A markedStore is the store of a stream or of a Raft group.
type markedStore struct {
	store server.StreamStore
	group server.RaftNode // nil for a stream
	slot  int             // -1 if it has no mark
}

func startMarker(marks *Marks, ns *server.Server) *marker {
	m := &marker{marks: marks, nats: ns, stop: make(chan struct{}), listIsDue: make(chan struct{}, 1)}
	m.reopened()
	m.loops.Go(m.attachLoop)
	m.loops.Go(m.listLoop)
	return m
}

func (m *marker) attachLoop() {
	t := time.NewTimer(0)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			t.Reset(m.attach())
		case <-m.stop:
			return
		}
	}
}

// listLoop completes the list of objects whenever that is due.
func (m *marker) listLoop() {
	for {
		select {
		case <-m.listIsDue:
		case <-m.stop:
			return
		}

		began := time.Now()
		m.completeList()
		select {
		case <-time.After(min(listPauseShare*time.Since(began), maxListPause)):
		case <-m.stop:
			return
		}
	}
}

// completeList brings the list of objects up to date with their store, if that is open.
func (m *marker) completeList() {
	m.mu.Lock()
	objects := m.stores[m.objectsFolder()]
	m.mu.Unlock()
	if objects != nil {
		m.marks.completeObjects(objects.store)
	}
}

// requestList wakes listLoop.
func (m *marker) requestList() {
	select {
	case m.listIsDue <- struct{}{}:
	default:
	}
}

func (m *marker) objectsFolder() string { return path.Join(streamsDir, ObjectStream(m.marks.log)) }

// reopened is called when the server has opened its store directory.
func (m *marker) reopened() {
	m.mu.Lock()
	m.stores, m.opened = map[string]*markedStore{}, time.Now()
	m.mu.Unlock()
	m.attach()
}

// close is called when the server has stopped. It marks the votes that were cast since the last look.
func (m *marker) close() {
	close(m.stop)
	m.loops.Wait()

	m.mu.Lock()
	defer m.mu.Unlock()
	m.markVotes()
}

// lacksLeader reports whether a Raft group on which the marked log depends knows of no leader.
func (m *marker) lacksLeader() bool {
	m.attach()
	m.mu.Lock()
	defer m.mu.Unlock()

	for _, s := range m.stores {
		if s.group != nil && s.slot >= 0 && s.group.State() != server.Closed && s.group.Leaderless() {
			return true
		}
	}
	return false
}

// Mark makes sure that the Marks cover the streams that exist now. Otherwise they cover a new stream
// after 50 ms.
func (s *Server) Mark() {
	if s.marker != nil {
		s.marker.attach()
	}
}

// attach begins to mark the stores that are new, and marks the votes. It returns the time until it
// should be called again.
func (m *marker) attach() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()

	for name, store := range streamStores(m.nats.GlobalAccount()) {
		if name == m.marks.log || name == ObjectStream(m.marks.log) {
			m.attachStore(path.Join(streamsDir, name), store, nil)
		}
	}
	m.markVotes()
	for name, group := range raftGroups(m.nats) {
		var store server.StreamStore
		readGroup(group, func(p private) {
			if wal := fieldOf[server.WAL](p, "wal"); wal != nil {
				store, _ = (*wal).(server.StreamStore)
			}
		})
		if !strings.HasPrefix(name, consumerGroupPrefix) && group.State() != server.Closed {
			m.attachStore(path.Join(groupsDir, name), store, group)
		}
	}

	if time.Since(m.opened) < eagerMarkTime && len(m.stores) < len(m.marks.current()) {
		return eagerMarkEvery
	}
	return markEvery
}

func (m *marker) attachStore(folder string, store server.StreamStore, group server.RaftNode) {
	if known := m.stores[folder]; store == nil || known != nil && known.store == store {
		return
	}
	s := &markedStore{store: store, group: group, slot: -1}
	m.stores[folder] = s

	cfg, _ := readConfig(os.DirFS(m.marks.dir), folder) // a store that cannot be read fails by itself
	if group != nil && !replicates(m.marks.log, path.Base(folder), cfg) {
		return
	}
	fields := privateOf(reflect.ValueOf(store))
	mu, callback := fieldOf[sync.RWMutex](fields, "mu"), fieldOf[server.StorageUpdateHandler](fields, "scb")
	slot, ok := m.marks.slotOf(folder)
	if mu == nil || callback == nil || !ok {
		return
	}
	s.slot = slot

	// Raft takes back entries that were not committed, and a replica of a stream is cut and replayed.
	mayShrink := group != nil || cfg.Replicas > 1
	hasObjects := folder == m.objectsFolder()
	markEnd := func(appended bool) {
		var emptied bool
		m.marks.update(slot, func(s *markSlot) {
			var state server.StreamState
			store.FastState(&state)
			if s.folder != folder || !mayShrink && state.LastSeq < s.mark.Last {
				return
			}
			if hasObjects { // first, so that the list is never behind the mark
				emptied = m.marks.followObjects(store, s.mark.Last, state.LastSeq)
			}
			s.mark.setEnd(&state, appended)
		})
		if hasObjects && (emptied || !appended) {
			m.requestList()
		}
	}

	mu.Lock()
	previous := *callback
	*callback = func(records, size int64, seq uint64, subject string) {
		if hasObjects && records < 0 && isDescription(subject) {
			m.marks.followRemoval(subject, seq)
		}
		if closing := records == 0 && size != 0; !closing {
			markEnd(records > 0)
		}
		if previous != nil {
			previous(records, size, seq, subject)
		}
	}
	mu.Unlock()
	markEnd(false)
}

// setEnd copies the state of a store. Its time is that of the last record only after an append.
func (m *mark) setEnd(state *server.StreamState, appended bool) {
	switch {
	case appended:
		m.Time = state.LastTime.UnixNano()
	case state.LastSeq != m.Last:
		m.Time = 0
	}
	m.First, m.Last, m.Records = state.FirstSeq, state.LastSeq, state.Msgs
}

func (m *marker) markVotes() {
	for folder, s := range m.stores {
		if s.group != nil && s.slot >= 0 {
			m.markVote(folder, s)
		}
	}
}

// markVote marks what a group has last written to its files of the vote and of the peers. It forgets
// a group that NATS has deleted.
func (m *marker) markVote(folder string, s *markedStore) {
	if s.group.IsDeleted() {
		m.marks.update(s.slot, func(s *markSlot) { s.folder, s.mark = "", mark{} })
		delete(m.stores, folder)
		return
	}

	var now mark
	var hasVote, hasPeers bool
	readGroup(s.group, func(p private) {
		if vote, peers := fieldOf[[]byte](p, "wtv"), fieldOf[[]byte](p, "wps"); vote != nil && peers != nil {
			now.Term, now.Vote, hasVote = parseVote(*vote)
			now.Peers, hasPeers = sumPeers(*peers)
		}
	})
	m.marks.update(s.slot, func(s *markSlot) {
		if hasVote {
			s.mark.Term, s.mark.Vote = now.Term, now.Vote
		}
		if hasPeers {
			s.mark.Peers = now.Peers
		}
	})
}

// raftGroups returns the Raft groups of a server by their names.
func raftGroups(ns *server.Server) map[string]server.RaftNode {
	fields := privateOf(reflect.ValueOf(ns))
	mu, groups := fieldOf[sync.RWMutex](fields, "rnMu"), fieldOf[map[string]server.RaftNode](fields, "raftNodes")
	if mu == nil || groups == nil {
		return nil
	}

	mu.RLock()
	defer mu.RUnlock()
	return maps.Clone(*groups)
}

// readGroup calls f with the fields of a group, under its read lock.
func readGroup(group server.RaftNode, f func(private)) {
	fields := privateOf(reflect.ValueOf(group))
	if mu := fieldOf[sync.RWMutex](fields, "RWMutex"); mu != nil {
		mu.RLock()
		defer mu.RUnlock()
		f(fields)
	}
}

// CatchingUp reports whether the server is copying a stream from another one. Its copy has a gap then
// if a purge overtakes the copying.
func (s *Server) CatchingUp() bool {
	all := s.nats.Raftz(&server.RaftzOptions{AccountFilter: server.DEFAULT_GLOBAL_ACCOUNT})
	for _, group := range (*all)[server.DEFAULT_GLOBAL_ACCOUNT] {
		if group.Paused {
			return true
		}
	}
	return false
}

// A RaftPosition is the end of a server's Raft log.
type RaftPosition struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Before reports whether a log that ends at p may lack committed entries of one that ends at other.
func (p RaftPosition) Before(other RaftPosition) bool {
	return p.Term < other.Term || p.Term == other.Term && p.Index < other.Index
}

// Positions returns the ends of the Raft logs on which the marked log depends, by their groups.
// It returns none while a group is closed. settled reports whether the server has applied all that it knows to be committed.
func (s *Server) Positions() (ends map[string]RaftPosition, settled bool) {
	if s.marker == nil {
		return nil, false
	}
	s.marker.attach()
	s.marker.mu.Lock()
	defer s.marker.mu.Unlock()

	ends, settled = map[string]RaftPosition{}, true
	for folder, marked := range s.marker.stores {
		if marked.group == nil || marked.slot < 0 || marked.group.State() == server.Closed {
			continue
		}
		name := path.Base(folder)
		for _, account := range []string{server.DEFAULT_GLOBAL_ACCOUNT, server.DEFAULT_SYSTEM_ACCOUNT} {
			if g, ok := (*s.nats.Raftz(&server.RaftzOptions{AccountFilter: account, GroupFilter: name}))[account][name]; ok {
				ends[name] = RaftPosition{g.PTerm, g.PIndex}
				settled = settled && !g.Paused && !g.CatchingUp && g.Applied >= g.Committed
			}
		}
	}

	// Groups are opened in the background. One that is not open yet may have the only copy of an entry.
	for folder, m := range s.marker.marks.current() {
		if _, open := ends[path.Base(folder)]; !open && path.Dir(folder) == groupsDir && m.Last > 0 {
			return nil, false
		}
	}
	return ends, settled
}
