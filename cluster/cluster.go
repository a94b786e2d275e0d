// Package cluster describes the members of a cluster: the nodes that have joined under one cluster
// name. [github.com/distgear/distgear.Node.Members] and [github.com/distgear/distgear.Node.Watch]
// yield them.
//
//	for m, err := range n.Watch(ctx) {
//		if err == nil && m.State == cluster.Lost {
//			log.Printf("%s is gone since %v", m.Name, m.Since)
//		}
//	}
//
// The types are plain data. A [Member] is a snapshot, and does not change when its node does.
package cluster

import (
	"fmt"
	"slices"
	"time"
)

// NodeName is the name of a node. It is unique among the live members of a cluster.
type NodeName string

// A Member is a node as the other nodes see it.
type Member struct {
	Name        NodeName          `json:"name"`
	Incarnation uint64            `json:"incarnation"` // increases with each join under this name
	State       State             `json:"state"`
	Since       time.Time         `json:"since"` // when it entered State
	Labels      map[string]string `json:"labels,omitempty"`
	Kinds       []string          `json:"kinds,omitempty"`   // the actions and events it handles, sorted
	Version     string            `json:"version,omitempty"` // of the library that it runs
	Load        Load              `json:"load"`
}

// Load is the load that a node last reported.
type Load struct {
	CPU         float64        `json:"cpu"`                                     // share of the host's processors in use, 0 to 1
	Memory      uint64         `json:"memory"`                                  // resident memory, in bytes
	MemoryTotal uint64         `json:"memory_total" distgear:"was=memoryTotal"` // the host's memory, in bytes
	InFlight    int            `json:"in_flight" distgear:"was=inFlight"`       // commands that the node has not finished
	Kinds       map[string]int `json:"kinds,omitempty"`                         // commands in flight, by kind
}

// State is the state of a member, as the hub has determined it.
type State uint8

// The states of a member. distgear.Any chooses only members that are alive.
const (
	Joining State = 1 + iota // a handler of distgear.NodeJoin is deciding on it
	Alive                    // admitted, and in contact with the hub
	Suspect                  // silent for half the TTL
	Left                     // left on purpose
	Lost                     // silent for the TTL
)

var stateNames = [...]string{"", "joining", "alive", "suspect", "left", "lost"}

// String returns the name of the state, such as "alive".
func (s State) String() string {
	if int(s) < len(stateNames) {
		return stateNames[s]
	}
	return fmt.Sprintf("state %d", uint8(s))
}

// MarshalText implements [encoding.TextMarshaler]. The text is that of [State.String].
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler]. It returns an error if b names no state.
func (s *State) UnmarshalText(b []byte) error {
	i := slices.Index(stateNames[:], string(b))
	if i <= 0 {
		return fmt.Errorf("no member state is called %q", b)
	}
	*s = State(i)
	return nil
}
