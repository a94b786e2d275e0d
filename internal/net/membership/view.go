package membership

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/net/membership/members"
)

// maxPast is how many ended lives are remembered after the hub forgot them.
const maxPast = 4096

// View is an immutable snapshot of the members as this node knows them.
type View struct {
	Version  uint64                     // number of the last change; comparable between nodes under one Hub
	Hub      uint64                     // the ledger that numbers it, or the hub where there is none; 0: none yet
	Members  map[string]*members.Member // by name: the session that has the name, else the latest
	lives    map[uint64]*members.Member
	handling map[string][]*members.Member
	sorted   []*members.Member // the values of Members, by name
	past     []uint64          // ended lives that the hub has forgotten
	rivals   sync.Map          // the results of Rivals, by event
}

// Handling returns the alive members that handle a kind of command, sorted by name. The caller must
// not modify the slice.
func (v *View) Handling(kind string) []*members.Member { return v.handling[kind] }

// HandlesAny reports whether an alive member handles a kind with a prefix.
func (v *View) HandlesAny(prefix string) bool {
	for kind := range v.handling {
		if strings.HasPrefix(kind, prefix) {
			return true
		}
	}
	return false
}

// HandlesPrefixed reports whether Handling(prefix+kind) has a member. It does not allocate.
func (v *View) HandlesPrefixed(prefix, kind string) bool {
	var space [160]byte
	return len(v.handling[string(append(append(space[:0], prefix...), kind...))]) > 0
}

// All returns one session for each name, sorted by name. The caller owns the slice.
func (v *View) All() []*members.Member { return slices.Clone(v.sorted) }

// Named returns the session that holds a name, or else the last one that held it, or nil.
func (v *View) Named(name string) *members.Member { return v.Members[name] }

// Life returns the latest session of a life, or nil.
func (v *View) Life(life uint64) *members.Member { return v.lives[life] }

// Life is the state of a process that is or was a node.
type Life uint8

// The states of a life. LifeUnknown means that it was never known or has been forgotten.
const (
	LifeUnknown Life = iota
	LifeAlive        // its session is joining or alive
	LifeSuspect
	LifeOver // its session ended; the same life may join again
)

func (v *View) lifeState(life uint64) Life {
	m := v.lives[life]
	switch {
	case m == nil && slices.Contains(v.past, life):
		return LifeOver
	case m == nil:
		return LifeUnknown
	case m.State == members.Suspect:
		return LifeSuspect
	case m.State.Live():
		return LifeAlive
	}
	return LifeOver
}

// apply returns the view that results from replacing sessions, by life. A nil session is removed.
// The new view shares all that has not changed with v.
func (v *View) apply(hub, version uint64, changed map[uint64]*members.Member, past []uint64) *View {
	next := &View{
		Version: version, Hub: hub, past: past,
		Members: cloneMap(v.Members, len(changed)), lives: cloneMap(v.lives, len(changed)), handling: cloneMap(v.handling, 0), sorted: slices.Clone(v.sorted),
	}

	holders := make(map[string]*members.Member, len(changed)) // of the names that the changes concern
	for life, m := range changed {
		if old := next.lives[life]; old != nil {
			holders[old.Name] = nil
			delete(next.lives, life)
		}
		if m != nil {
			holders[m.Name] = nil
			next.lives[life] = m
		}
	}
	for _, m := range next.lives {
		if holder, concerned := holders[m.Name]; concerned && (holder == nil || outranks(m, holder)) {
			holders[m.Name] = m
		}
	}

	lists := handlerLists{}
	for _, name := range slices.Sorted(maps.Keys(holders)) { // in order, so that new lists are only appended to
		m := holders[name]
		for _, kind := range handledKinds(next.Members[name]) {
			if m == nil || m.State != members.Alive || !sortedHas(m.Kinds, kind) {
				lists.set(v, kind, name, nil)
			}
		}
		for _, kind := range handledKinds(m) {
			lists.set(v, kind, name, m)
		}

		next.sorted = setByName(next.sorted, name, m)
		if next.Members[name] = m; m == nil {
			delete(next.Members, name)
		}
	}

	for kind, list := range lists {
		if next.handling[kind] = *list; len(*list) == 0 {
			delete(next.handling, kind)
		}
	}
	return next
}

// handledKinds returns the kinds for which m is a handler. m may be nil.
func handledKinds(m *members.Member) []string {
	if m == nil || m.State != members.Alive {
		return nil
	}
	return m.Kinds
}

func sortedHas(kinds []string, kind string) bool {
	_, found := slices.BinarySearch(kinds, kind)
	return found
}

// handlerLists holds changed copies of the lists in View.handling, by kind.
type handlerLists map[string]*[]*members.Member

// set is setByName for the handlers of a kind. It copies their list from old when it first changes.
func (h handlerLists) set(old *View, kind, name string, m *members.Member) {
	list := h[kind]
	if list == nil {
		list = new(slices.Clone(old.handling[kind]))
		h[kind] = list
	}
	*list = setByName(*list, name, m)
}

// setByName puts m into a list that is sorted by name, or removes the name if m is nil.
func setByName(list []*members.Member, name string, m *members.Member) []*members.Member {
	if m != nil && (len(list) == 0 || list[len(list)-1].Name < name) {
		return append(list, m)
	}

	i, found := slices.BinarySearchFunc(list, name, func(o *members.Member, name string) int { return strings.Compare(o.Name, name) })
	switch {
	case found && m != nil:
		list[i] = m
	case found:
		list = slices.Delete(list, i, i+1)
	case m != nil:
		list = slices.Insert(list, i, m)
	}
	return list
}

// cloneMap is maps.Clone, but for an empty map returns one with room for size entries.
func cloneMap[K comparable, V any](m map[K]V, size int) map[K]V {
	if len(m) == 0 {
		return make(map[K]V, size)
	}
	return maps.Clone(m)
}

// lazyView makes the next View only when it is asked for, because that takes time in proportion to
// all members. So a change costs little at a node that sends no commands. The zero value has no
// members. It is safe for concurrent use; mu is a leaf lock.
type lazyView struct {
	current atomic.Pointer[View] // nil while there are changes that no View has

	mu           sync.Mutex
	last         *View                      // nil: none was made
	changed      map[uint64]*members.Member // since last, by life; nil: removed
	hub, version uint64
	past         []uint64
}

// get returns the current view. It takes no lock unless the members have changed since the last call.
func (l *lazyView) get() *View {
	if v := l.current.Load(); v != nil {
		return v
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.current.Load() == nil {
		l.last, l.changed = cmp.Or(l.last, &View{}).apply(l.hub, l.version, l.changed, l.past), nil
		l.current.Store(l.last)
	}
	return l.last
}

// replacement is the new session of a life, or nil if the life is removed.
type replacement struct {
	life   uint64
	member *members.Member
}

// update records changes, which get shows all at once. The view shares past and the members with the
// caller, which must not modify them.
func (l *lazyView) update(hub, version uint64, changes []replacement, past []uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.current.Store(nil)
	l.hub, l.version, l.past = hub, version, past
	if l.changed == nil {
		l.changed = make(map[uint64]*members.Member, len(changes))
	}

	for _, c := range changes {
		if l.changed[c.life] = c.member; c.member == nil && (l.last == nil || l.last.lives[c.life] == nil) {
			delete(l.changed, c.life) // it has come and gone unseen
		}
	}
}

// outranks reports whether session a rather than b represents their common name.
func outranks(a, b *members.Member) bool {
	rank := func(m *members.Member) int {
		switch m.State {
		case members.Alive, members.Suspect:
			return 3
		case members.Joining:
			return 2
		}
		if m.Refused() { // it never was a member, and must not hide one that was
			return 0
		}
		return 1
	}

	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Incarnation, b.Incarnation)) > 0
}
