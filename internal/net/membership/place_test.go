package membership_test

import (
	"errors"
	"testing"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
)

// view is some members as a node knows them.
type view []*members.Member

func (v view) All() []*members.Member { return v }

func (v view) Named(name string) *members.Member {
	for _, m := range v {
		if m.Name == name {
			return m
		}
	}
	return nil
}

func (v view) Handling(kind string) (ms []*members.Member) {
	for _, m := range v {
		if m.State == members.Alive && m.Handles(kind) {
			ms = append(ms, m)
		}
	}
	return ms
}

func seen(v view, sent map[transport.ID]int) *membership.Placer {
	return &membership.Placer{
		Here: membership.Place{Node: "here", Life: 1}, View: func() membership.PlaceView { return v },
		Offers: func(string) bool { return false }, Draining: func() bool { return false }, Load: func() int { return 0 },
		Sent: func(id transport.ID) int { return sent[id] },
	}
}

// TestAny_InDoubt: a node that is in doubt gets new work only when nobody else can take it, and one
// that was just tried last of all.
func TestAny_InDoubt(t *testing.T) {
	member := func(name string, life uint64, state members.State) *members.Member {
		return &members.Member{Name: name, Life: life, State: state, Kinds: []string{"do"}}
	}
	const doubt = 1 << 24 // as the link tells it
	a, b, c := member("a", 10, members.Alive), member("b", 11, members.Alive), member("c", 12, members.Suspect)
	b.Load.InFlight = 5000
	for range 20 { // ties are broken by chance
		m := seen(view{a, b, c}, map[transport.ID]int{10: doubt})
		if at, err := m.Find(membership.Target{}, "do", "", 0); err != nil || at.Node != "b" {
			t.Fatalf("with a in doubt and b full: %+v, %v", at, err)
		}
		if at, err := m.Find(membership.Target{}, "do", "", 11); err != nil || at.Node != "a" {
			t.Fatalf("after b was tried: %+v, %v", at, err)
		}
		if at, err := seen(view{a, c}, map[transport.ID]int{10: doubt}).Find(membership.Target{}, "do", "", 10); err != nil || at.Node != "a" {
			t.Fatalf("with nobody else: %+v, %v", at, err)
		}
	}
}

// TestNamed: a node that was started again is waited for until it handles what it did before.
func TestNamed(t *testing.T) {
	again := &members.Member{Name: "a", Life: 11, State: members.Alive}
	m := seen(view{again}, nil)
	if at, err := m.Find(membership.Target{Name: "a"}, "do", "", 10); !errors.Is(err, fault.ErrNoNode) {
		t.Errorf("before it handles anything: %+v, %v", at, err)
	}
	again.Kinds = []string{"do"}
	if at, err := m.Find(membership.Target{Name: "a"}, "do", "", 10); err != nil || at.Life != 11 {
		t.Errorf("when it does: %+v, %v", at, err)
	}
}

// Among many members, an idle one is found without a look at each. Without one, the least loaded is.
func TestAny_AmongMany(t *testing.T) {
	var all []*members.Member
	for life := range uint64(1000) {
		all = append(all, &members.Member{Life: 10 + life, State: members.Alive})
	}
	looks := 0
	choose := func() transport.ID {
		sent := func(transport.ID) int { looks++; return 0 }
		return membership.LeastLoaded(membership.Target{}, membership.Place{}, 0, all, sent, 1, 0).Life
	}

	if choose(); looks != 1 {
		t.Errorf("%d idle members were looked at", looks)
	}
	for _, m := range all {
		m.Load.InFlight = 2
	}
	if all[500].Load.InFlight = 1; choose() != 510 {
		t.Error("another than the least loaded was chosen")
	}
}
