package fsm

import (
	"encoding/json"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/membership/members"
)

// The ledger stores the membership. The authority of the writer's hub decides by its own clock,
// submits its decisions as ordinary entries, and publishes them once they are in the log
// (docs/adr/0006).

// AppendDecisions appends an entry with the decisions d to b. The members' loads are left out.
func AppendDecisions(b []byte, d *members.Decisions) ([]byte, error) {
	plain := members.Decisions{Changes: make([]members.Changed, len(d.Changes)), Told: d.Told}
	for i, c := range d.Changes {
		c.Member.Load = members.Load{}
		plain.Changes[i] = c
	}

	data, err := json.Marshal(&plain)
	if err != nil {
		return b, err
	}
	return proto.AppendEntry(b, &proto.Entry{Type: proto.EntryMembers, Session: proto.NoSession, Decisions: data}), nil
}

func (s *State) applyDecisions(decisions []byte) {
	var d members.Decisions
	if json.Unmarshal(decisions, &d) == nil {
		s.roster.Apply(&d)
	}
}

// RosterVersion returns the number of the last change of membership.
func (s *State) RosterVersion() uint64 { return s.roster.Version() }

// Roster returns a copy of the membership.
func (s *State) Roster() *members.Roster { return s.roster.Clone() }
