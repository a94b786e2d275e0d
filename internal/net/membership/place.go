package membership

import (
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
)

// Place is the destination of a command: one life of a node. The zero value means no node.
type Place struct {
	Node cluster.NodeName
	Life transport.ID
}

// PlaceOf returns the place of a member.
func PlaceOf(m *members.Member) Place { return Place{cluster.NodeName(m.Name), transport.ID(m.Life)} }

// Error converts an error of the transport into the one that callers see.
func (p *Place) Error(err error) error {
	switch {
	case errors.Is(err, transport.ErrOverloaded):
		return fmt.Errorf("%w to %s", fault.ErrOverloaded, p.Node)
	case errors.Is(err, transport.ErrTooLarge):
		return fmt.Errorf("%w: larger than a message may be: pass large data by reference", fault.ErrInvalid)
	case errors.Is(err, transport.ErrOver):
		return fmt.Errorf("%w: %s is gone", fault.ErrNoNode, p.Node)
	case errors.Is(err, transport.ErrNoKey):
		return fmt.Errorf("%w: %w: node %s has none of this node's encryption keys", fault.ErrNoNode, fault.ErrSealed, p.Node)
	case errors.Is(err, transport.ErrClosed):
		return fault.ErrLeft
	}
	return err
}

// Target says where a command shall run: on the node with that name, or on any
// that has all the labels ("key=value"). The zero value is any node.
type Target struct {
	Name   cluster.NodeName
	Labels []string
}

// String returns the target as records show it.
func (t Target) String() string {
	if t.Name != "" {
		return string(t.Name)
	}
	if len(t.Labels) == 0 {
		return "any"
	}
	return fmt.Sprintf("any%v", t.Labels)
}

// Check returns an error if a label is malformed.
func (t Target) Check() error {
	if len(t.Labels) == 0 {
		return nil
	}
	_, err := ParseLabels(t.Labels)
	return err
}

// Matches reports whether labels include all of the target's labels.
func (t Target) Matches(labels map[string]string) bool {
	for _, l := range t.Labels {
		k, want, _ := strings.Cut(l, "=")
		if v, ok := labels[k]; !ok || v != want {
			return false
		}
	}
	return true
}

// ParseLabels reads "key=value" pairs.
func ParseLabels(pairs []string) (map[string]string, error) {
	m := map[string]string{}
	for _, p := range pairs {
		k, v, ok := strings.Cut(p, "=")
		if !ok || k == "" {
			return nil, fmt.Errorf("label %s: want key=value", strconv.Quote(p))
		}
		m[k] = v
	}
	return m, nil
}

// membersPerDraw limits what the draws of LeastLoaded cost when no member is idle.
const membersPerDraw = 16

// LeastLoaded returns the least loaded of here and the members in handling that match t, or the zero
// Place if there is none. here is this node, or zero if it is no candidate. This node wins a tie;
// other ties are broken at random. load returns the commands in flight from this node to a life.
// avoid is chosen only if there is no other candidate.
func LeastLoaded(t Target, here Place, hereLoad int, handling []*members.Member, load func(transport.ID) int, self, avoid transport.ID) Place {
	if here.Life != 0 && hereLoad == 0 {
		return here
	}

	// No member is less loaded than an idle one, so a few draws mostly spare a long list its scan.
	for range len(handling) / membersPerDraw {
		m := handling[rand.IntN(len(handling))]
		if id := transport.ID(m.Life); m.Load.InFlight == 0 && id != self && id != avoid && t.Matches(m.Labels) && load(id) == 0 {
			return PlaceOf(m)
		}
	}

	best, low, ties := here, hereLoad, 1
	for _, m := range handling {
		id := transport.ID(m.Life)
		if id == self || !t.Matches(m.Labels) {
			continue
		}

		n := m.Load.InFlight + load(id)
		if id == avoid {
			n += 1 << 30
		}
		switch {
		case best.Life == 0 || n < low:
			best, low, ties = PlaceOf(m), n, 1
		case n == low && best.Life != self:
			if ties++; rand.IntN(ties) == 0 {
				best = PlaceOf(m)
			}
		}
	}
	return best
}

// Rendezvous maps an ID to a member, and to the same one as long as handling has the same members
// (rendezvous hashing: Thaler and Ravishankar 1998).
func Rendezvous(id string, handling []*members.Member) Place {
	var best Place
	var high uint64
	for _, m := range handling {
		h := fnv.New64a()
		_, _ = h.Write([]byte(m.Name + "/" + id)) // never fails
		if w := h.Sum64(); best.Life == 0 || w > high {
			best, high = PlaceOf(m), w
		}
	}
	return best
}
