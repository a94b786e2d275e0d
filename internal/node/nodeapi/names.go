package nodeapi

import (
	"slices"
	"sync"
)

// NameUse says what the handlers and workers of one or more nodes know of a name.
type NameUse struct {
	IsEvent  bool     `json:"event,omitempty"`
	IsAction bool     `json:"action,omitempty"`
	Formerly []string `json:"formerly,omitempty"` // sorted
}

// Add adds what another handler or node knows.
func (u *NameUse) Add(other NameUse) {
	u.IsEvent, u.IsAction = u.IsEvent || other.IsEvent, u.IsAction || other.IsAction
	u.Formerly = slices.Compact(slices.Sorted(slices.Values(slices.Concat(u.Formerly, other.Formerly))))
}

// Names records the names of a node's handlers, and of the actions of its workers. It is safe for concurrent use.
type Names struct {
	mu   sync.Mutex
	uses map[string]NameUse

	events []any // the handlers of events
}

// Add records the names of a handler.
func (n *Names) Add(h interface{ Kind() string }, isEvent bool) {
	kinds := KindsOf(h)

	n.mu.Lock()
	defer n.mu.Unlock()
	if n.uses == nil {
		n.uses = map[string]NameUse{}
	}
	if isEvent {
		n.events = append(n.events, h)
	}

	formerly := kinds[1:]
	for _, kind := range kinds {
		use := n.uses[kind]
		use.Add(NameUse{IsEvent: isEvent, IsAction: !isEvent, Formerly: formerly})
		n.uses[kind], formerly = use, nil
	}
}

// Events returns the handlers of events.
func (n *Names) Events() []any {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.events)
}

// Use returns what the node knows of a name.
func (n *Names) Use(name string) NameUse {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.uses[name]
}
