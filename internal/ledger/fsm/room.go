package fsm

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// Ended runs and tasks are kept for their whole time, so a hub that has no room for more must refuse new
// ones. How much room there is differs between replicas, and so does the size of their archives. So the
// writer judges, and logs its verdict as an entry.

// roomState is the part of a State that concerns the room for ended runs and tasks, and the hubs' memory.
type roomState struct {
	full bool // executors refuse new IDs

	judgedAt int64 // ledger ms of the last verdict; not replicated

	pressureState
}

// shedPerEntry is how many blocks of each archive one proto.RoomShed drops: more than a round can add.
const shedPerEntry = 4

// archives returns the executors that have a table, sorted by name.
func (s *State) archives() (all []*object) {
	for o := range s.tables {
		if o.kind == proto.KindExecutor {
			all = append(all, o)
		}
	}
	slices.SortFunc(all, func(a, b *object) int { return strings.Compare(a.name, b.name) })
	return all
}

// ArchivedBytes returns the size of the ended runs and tasks that are not kept in memory as they are.
func (s *State) ArchivedBytes() (bytes int64) {
	for o, tbl := range s.tables {
		if o.kind == proto.KindExecutor {
			bytes += tbl.Bytes()
		}
	}
	return bytes
}

// judgeRoom returns the verdict that the writer must log, or 0 if the last one stands.
func (s *State) judgeRoom() proto.Room {
	if s.cfg.RetainBytes == nil || !s.rules.KeepsAll || !s.full && (s.judgedAt == s.now || len(s.tables) == 0) {
		return 0
	}
	s.judgedAt = s.now

	limit, used := s.cfg.RetainBytes(), s.ArchivedBytes()
	canShed := func(o *object) bool { return o.stateMachine.(*executor).CanShed() }
	switch {
	case used > limit && s.cfg.Engine == nil && slices.ContainsFunc(s.archives(), canShed):
		return proto.RoomShed
	case used > limit && !s.full:
		return proto.RoomFull
	case used <= limit-limit/32 && s.full: // the margin keeps the verdict from changing with each block
		return proto.RoomEnough
	}
	return 0
}

// applyRoom applies a verdict of judgeRoom.
func (s *State) applyRoom(verdict proto.Room) {
	switch verdict {
	case proto.RoomEnough, proto.RoomFull:
		s.full = verdict == proto.RoomFull
	case proto.RoomShed:
		for _, o := range s.archives() {
			s.beforeChange(o)
			x := o.stateMachine.(*executor)
			for n := 0; n < shedPerEntry && x.CanShed(); n++ {
				x.Shed(s.rules.Workflows)
			}
			s.scheduleTick(o)
		}
	}
}
