package membership

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
)

// PlaceView is the part of a View that a Placer needs.
type PlaceView interface {
	All() []*members.Member // one for each name, sorted by name; the caller owns the slice
	Named(name string) *members.Member
	Handling(kind string) []*members.Member // alive members only
}

// Placer chooses nodes for commands and events, from this node's state and its view. Its fields do
// not change; it is safe for concurrent use.
type Placer struct {
	Here     Place
	Labels   map[string]string      // this node's
	Self     func() *members.Member // this node as a member
	View     func() PlaceView       // returns nil while the node is alone or joining
	Offers   func(kind string) bool // whether this node handles the kind
	Draining func() bool            // whether this node refuses new work
	Load     func() int             // commands that this node is serving
	Sent     func(transport.ID) int // commands in flight from this node to another
	Choosing func()                 // called when a choice depends on the loads of others; may be nil

	// HasKey reports whether a member can open what this node seals. Nil means that all can.
	HasKey func(*members.Member) bool

	// IsAlone says that the node lists no other members: they can only be commands of operators.
	IsAlone bool

	// MatchesAll lets a node that is alone match targets with other names or labels than its own, so that a
	// program written for a cluster runs in one process.
	MatchesAll bool
}

// Members returns the known members, sorted by name.
func (p *Placer) Members() []*members.Member {
	v := p.View()
	if v == nil || p.IsAlone {
		return []*members.Member{p.Self()}
	}
	return v.All()
}

// Places returns this node, followed by the others that are alive or suspect.
func (p *Placer) Places() []Place {
	ps := []Place{p.Here}
	for _, o := range p.Members() {
		if o.Life != uint64(p.Here.Life) && (o.State == members.Alive || o.State == members.Suspect) {
			ps = append(ps, PlaceOf(o))
		}
	}
	return ps
}

// Find chooses the node for a command. joining names a node that may be addressed although it is
// not admitted yet. avoid is the life that was just tried.
func (p *Placer) Find(t Target, kind string, joining cluster.NodeName, avoid transport.ID) (Place, error) {
	v := p.View()
	if p.MatchesAll {
		if t.Name != "" {
			return p.Here, nil
		}
		t.Labels = nil
	}
	if p.IsAlone && (t.Name != "" && t.Name != p.Here.Node || t.Name == "" && !t.Matches(p.Labels)) {
		return Place{}, fmt.Errorf("%w: %s is not this process, which is alone: set DISTGEAR_HUB to join its cluster, or give it no Name and no Labels (DISTGEAR_NAME, DISTGEAR_LABELS) to run everything here",
			fault.ErrNoNode, t.String())
	}
	if t.Name != "" {
		return p.findNamed(v, t.Name, kind, joining, avoid)
	}

	var best Place
	if t.Matches(p.Labels) && !p.Draining() && p.Offers(kind) {
		best = p.Here
	}
	if v != nil {
		handling := p.handling(v, kind)
		if len(handling) > 1 && p.Choosing != nil {
			p.Choosing()
		}
		best = LeastLoaded(t, best, p.Load(), handling, p.Sent, p.Here.Life, avoid)
	}

	if best.Life == 0 {
		with := ""
		if len(t.Labels) > 0 {
			with = fmt.Sprintf(" with labels %v", t.Labels)
		}
		return best, p.noHandlerError(v, kind, with)
	}
	return best, nil
}

// handling returns the members that handle a kind, and can open this node's commands.
func (p *Placer) handling(v PlaceView, kind string) []*members.Member {
	all := v.Handling(kind)
	if p.HasKey == nil {
		return all
	}

	lacksKey := func(m *members.Member) bool { return !p.HasKey(m) }
	if !slices.ContainsFunc(all, lacksKey) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), lacksKey)
}

// noHandlerError returns the error of a command for which there is no node. with names its labels. v may be nil.
func (p *Placer) noHandlerError(v PlaceView, kind, with string) error {
	if v != nil && len(p.handling(v, kind)) < len(v.Handling(kind)) {
		return fmt.Errorf("%w: %w: no live node handles %q%s, and has the key that this node encrypts with", fault.ErrNoNode, fault.ErrSealed, kind, with)
	}
	return fmt.Errorf("%w: no live node handles %q%s", fault.ErrNoNode, kind, with)
}

// FindStep is Find for a step of a run that this node drives, or another command of its running work.
// A leaving node finishes that work, so it runs these commands itself if no other node can.
func (p *Placer) FindStep(t Target, kind string, joining cluster.NodeName, avoid transport.ID) (Place, error) {
	at, err := p.Find(t, kind, joining, avoid)
	if err != nil && t.Name == "" && p.Draining() && p.Offers(kind) && (t.Matches(p.Labels) || p.MatchesAll) {
		return p.Here, nil
	}
	return at, err
}

// FindOther is FindStep without the lives in not.
func (p *Placer) FindOther(t Target, kind string, not []transport.ID) (Place, bool) {
	if at, err := p.FindStep(t, kind, "", 0); err != nil || !slices.Contains(not, at.Life) {
		return at, err == nil
	}
	v := p.View()
	if t.Name != "" || v == nil {
		return Place{}, false
	}

	others := slices.DeleteFunc(slices.Clone(p.handling(v, kind)), func(m *members.Member) bool {
		return !t.Matches(m.Labels) || slices.Contains(not, transport.ID(m.Life))
	})
	if len(others) == 0 {
		return Place{}, false
	}
	return PlaceOf(others[rand.IntN(len(others))]), true
}

// findNamed is Find for a target with a name. previous is the life that was tried before, or 0.
func (p *Placer) findNamed(v PlaceView, name cluster.NodeName, kind string, joining cluster.NodeName, previous transport.ID) (Place, error) {
	if name == p.Here.Node {
		return p.Here, nil
	}

	if v != nil {
		o := v.Named(string(name))
		if o != nil && (o.State == members.Alive || o.State == members.Suspect || o.State == members.Joining && name == joining) {
			if previous != 0 && o.Life != uint64(previous) && !o.Handles(kind) { // restarted, and still adding its handlers
				return Place{}, fmt.Errorf("%w: node %q was started again, and does not handle %q yet", fault.ErrNoNode, name, kind)
			}
			return PlaceOf(o), nil
		}
	}
	return Place{}, fmt.Errorf("%w: node %q is not a live member", fault.ErrNoNode, name)
}

// FindEvent chooses the node for an event: this node, if it handles the kind. Otherwise, events with
// the same ID go to the same node while the set of handlers is unchanged, so that a repeated
// raise mostly needs no detour.
//
// A draining node chooses itself only if no other node handles the kind, and lastResort is set.
func (p *Placer) FindEvent(kind, id string, lastResort bool) (Place, error) {
	offers := p.Offers(kind)
	if offers && !p.Draining() {
		return p.Here, nil
	}

	at, err := p.findEventElsewhere(kind, id)
	switch {
	case err == nil || !offers:
		return at, err
	case lastResort:
		return p.Here, nil
	}
	return Place{}, fault.ErrLeft
}

// findEventElsewhere is FindEvent for a node that takes no event of the kind.
func (p *Placer) findEventElsewhere(kind, id string) (Place, error) {
	v := p.View()
	if id == "" || v == nil {
		return p.Find(Target{}, kind, "", 0)
	}

	handling := p.handling(v, kind)
	if p.Draining() { // the view may still show this node's kinds
		handling = slices.DeleteFunc(slices.Clone(handling), func(m *members.Member) bool { return m.Life == uint64(p.Here.Life) })
	}

	best := Rendezvous(id, handling)
	if best.Life == 0 {
		return best, p.noHandlerError(v, kind, "")
	}
	return best, nil
}

// Known reports whether any member, alive or not, handles the kind.
func (p *Placer) Known(kind string) bool {
	if p.Offers(kind) {
		return true
	}
	v := p.View()
	return v != nil && (len(v.Handling(kind)) > 0 ||
		slices.ContainsFunc(v.All(), func(o *members.Member) bool { return slices.Contains(o.Kinds, kind) }))
}
