package fsm

import (
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/work"
)

// checkedPerEntry is how many runs checkInvariants looks at for each entry, on average. So it checks a small state after
// each entry, and a large one less often. A run that nothing will wake stays so until then.
const checkedPerEntry = 32

// checkInvariants reports a broken invariant to Config.Violated. It is called between entries.
func (s *State) checkInvariants() {
	if s.cfg.Violated == nil {
		return
	}
	runs := s.executor(proto.RunsExecutor)
	if runs == nil || s.lastQuarantine != 0 { // a frozen executor misses its calls
		return
	}
	if s.checkCredit += checkedPerEntry; s.checkCredit < runs.Elements() {
		return
	}
	s.checkCredit = 0

	if err := runs.CheckWakes(s.wakers()); err != nil {
		s.cfg.Violated(err)
	}
}

func (s *State) wakers() work.Wakers {
	w := work.Wakers{Serves: s.roster.Serves, ChecksTickets: s.rules.Checks}
	if tickets := s.executor(proto.LimitsExecutor); tickets != nil {
		w.Tickets = &tickets.Executor
	}
	return w
}
