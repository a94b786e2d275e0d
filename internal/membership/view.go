package membership

import (
	"cmp"
	"maps"
	"slices"

	"github.com/distgear/distgear/internal/membership/members"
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
	past     map[uint64]bool
}

// Handling returns the alive members that handle a kind of command, sorted by name. The caller must
// not modify the slice.
func (v *View) Handling(kind string) []*members.Member { return v.handling[kind] }

// All returns one session for each name, in no order.
func (v *View) All() []*members.Member { return slices.Collect(maps.Values(v.Members)) }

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
	case m == nil && v.past[life]:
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

// newView indexes the sessions in all. The view shares past and the members with the caller, which
// must not modify them afterwards.
func newView(hub, version uint64, all map[uint64]*members.Member, past map[uint64]bool) *View {
	v := &View{
		Version: version, Hub: hub,
		Members:  make(map[string]*members.Member, len(all)),
		lives:    maps.Clone(all),
		handling: make(map[string][]*members.Member),
		past:     past,
	}

	for _, m := range all {
		if o := v.Members[m.Name]; o == nil || outranks(m, o) {
			v.Members[m.Name] = m
		}
	}

	for _, m := range v.Members {
		if m.State == members.Alive {
			for _, k := range m.Kinds {
				v.handling[k] = append(v.handling[k], m)
			}
		}
	}
	for _, s := range v.handling {
		slices.SortFunc(s, func(a, b *members.Member) int { return cmp.Compare(a.Name, b.Name) })
	}
	return v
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
