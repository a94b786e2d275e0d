package fsm

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/membership/members"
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
	if json.Unmarshal(decisions, &d) != nil {
		return
	}

	if s.rules.Strict {
		s.roster.KeepHolders(s.HasWork)
	}
	s.roster.Apply(&d)
	for i := range d.Changes {
		s.rememberKinds(d.Changes[i].Member.Kinds)
	}
	s.updateNeeds()
}

// updateNeeds lets the runs wake whose workers are among the members now.
func (s *State) updateNeeds() {
	if x := s.executor(proto.RunsExecutor); x != nil && x.Queue().KeepsAll() && s.mayCall(s.names[proto.RunsExecutor]) {
		x.UpdateNeeds(s.roster.Serves)
		s.scheduleTick(s.names[proto.RunsExecutor])
	}
}

// maxKnownKinds is how many kinds the ledger remembers. With so many, every kind counts as known: a step
// with a mistyped action then waits, where otherwise one of a forgotten action would fail.
const maxKnownKinds = 10_000

// rememberKinds records that a member handles kinds. A step waits for a worker only if one has ever done so.
func (s *State) rememberKinds(kinds []string) {
	if !s.rules.KeepsAll || s.cfg.Deliver != nil {
		return
	}
	for _, kind := range kinds {
		if s.rules.Strict && members.IsTraits(kind) { // each release may bring new ones
			continue
		}
		if len(s.knownKinds) < bounds.Of(maxKnownKinds, 4) {
			s.knownKinds[kind] = struct{}{}
		}
	}
}

// Knows implements work.Ledger.
func (c *call) Knows(kind string) uint64 {
	if _, known := c.knownKinds[kind]; known {
		return proto.KindKnown
	}
	if len(c.knownKinds) >= bounds.Of(maxKnownKinds, 4) {
		return proto.KindMaybeKnown
	}
	return 0
}

// Serves implements work.Ledger.
func (c *call) Serves(kind string, labels []string) bool { return c.roster.Serves(kind, labels) }

// HasOlderHandler implements work.Ledger.
func (c *call) HasOlderHandler(kind string) bool { return c.roster.HasOlderHandler(kind) }

// appendRetentionFields appends the fields of a snapshot that came with proto.LevelRetention.
func (s *State) appendRetentionFields(extension []byte) []byte {
	if s.full {
		extension = binenc.AppendUintField(extension, proto.TagRoom, uint64(proto.RoomFull))
	}
	extension = proto.AppendErasure(s.appendPressureField(extension), s.erasure)

	var kinds []byte
	for _, kind := range slices.Sorted(maps.Keys(s.knownKinds)) {
		kinds = binenc.AppendBytes(kinds, kind)
	}
	if kinds != nil {
		extension = binenc.AppendField(extension, proto.TagKinds, kinds)
	}
	return extension
}

// applyRetentionFields applies those fields of a snapshot or of an EntryCluster.
func (s *State) applyRetentionFields(extension []byte) {
	kinds, ofSnapshot := binenc.Field(extension, proto.TagKinds)
	if ofSnapshot { // at the bound, the kinds of today's members must not displace these
		clear(s.knownKinds)
	}
	for r := binenc.NewReader(kinds); len(r.Rest()) > 0; {
		s.rememberKinds([]string{r.Text()})
	}
	s.applyRoom(proto.Room(binenc.UintField(extension, proto.TagRoom)))
	s.applyPressureField(extension)
}

// RosterVersion returns the number of the last change of membership.
func (s *State) RosterVersion() uint64 { return s.roster.Version() }

// Roster returns a copy of the membership.
func (s *State) Roster() *members.Roster { return s.roster.Clone() }

// HasWork implements members.Config.HasWork. The name of a task's action follows that of its executor and a slash.
func (s *State) HasWork(handlers []string) bool {
	kinds := map[string][]string{proto.RunsExecutor: handlers} // by executor
	for _, handler := range handlers {
		if name, kind, ok := strings.Cut(handler, "/"); ok {
			kinds[name] = append(kinds[name], kind)
		}
	}

	for name, wanted := range kinds {
		if x := s.executor(name); x != nil && x.HasWork(wanted) {
			return true
		}
	}
	return false
}
