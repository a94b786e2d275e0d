package member

// This file lets a goroutine of a member receive from a timer or ticker of home.
//
// Home performs the whole select, as a call. The timer's channel thus stays Go's own, and all its receivers wait in one
// queue. A goroutine that forwards the ticks to a shared channel would not do: it would hold one back from the receivers
// at home, and deliver it after a Stop or Reset.

import (
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	// Loops poll a ticker all the time. So a member takes a timer for quiet until it is due, and for at most longestQuiet,
	// since another process may reset it.
	longestQuiet = 50 * millisecond

	// A select returns from home to look at the member's own timers: when one is due, and at least this often.
	longestAbsence, absenceIfUnknown = 1000 * millisecond, 20 * millisecond

	mostQuietTimers = 256
)

// The patience of SelectAtHome is a time, or one of these.
const (
	SelectPolls = -1 - iota
	SelectWaits
)

// These are set by package time, whose writes have barriers. Each makes a call to home.
var (
	// SelectAtHome runs SelectHere there. chosen is -1 once the patience is over.
	SelectAtHome func(cases []runtime.DGCase, sends int, patience int64) (chosen int, closed bool, value unsafe.Pointer, quiet int64)

	LenAtHome func(channel unsafe.Pointer) int
)

// quietTimers has, by the ID of a timer's channel, the time until which a poll need not ask home.
var quietTimers = map[uint64]int64{}

// timerOfHome returns the record of a stand-in for the channel of one of home's timers, or nil.
func timerOfHome(channel unsafe.Pointer) *object {
	if !inMember || !immovables.hasChannelStandIns {
		return nil
	}
	if o := table.at(runtime.DGChannelIndex(channel)); o != nil && o.isTimerChannel() && protocol.Maker(o.id) == protocol.Home {
		return o
	}
	return nil
}

// NoteResetOfTimer follows a change of another process's timer.
func NoteResetOfTimer() {
	lock()
	clear(quietTimers)
	unlock()
}

// performAtHome reports whether it has chosen a case. Otherwise no case with a timer of home is left. It may release the
// lock, and the goroutine may go on in another process.
func (s *selection) performAtHome() bool {
	if timerOfHome(s.next) != nil {
		s.next = nil // home must not begin that receive early
	}

	for s.block && s.hasTimerOfHome() {
		restIfTold()
		cases, patience := s.casesForHome()
		if s.askHome(cases, patience) || s.tryOwnTimers() {
			return true
		}
	}
	if s.block || !s.hasTimerOfHome() {
		return false
	}

	// A poll asks only for the timers, so that its other channels may stay private.
	if due := s.dueTimers(); due != nil && s.askHome(due, SelectPolls) {
		return true
	}
	for i := range s.cases {
		if timerOfHome(s.cases[i].Channel) != nil {
			s.cases[i].Channel = nil
		}
	}
	return false
}

//go:noinline
func (s *selection) hasTimerOfHome() bool {
	for _, receive := range s.cases[s.sends:] {
		if timerOfHome(receive.Channel) != nil {
			return true
		}
	}
	return false
}

func isOwnTimer(channel unsafe.Pointer) bool {
	if channel == nil || runtime.DGChannelIndex(channel) != 0 {
		return false
	}
	_, _, ofTimer, _ := runtime.DGDescribeChannel(channel)
	return ofTimer
}

// casesForHome copies the cases to the heap, without those of this process's timers. They bound the wait.
//
//go:noinline
func (s *selection) casesForHome() (cases []runtime.DGCase, patience int64) {
	cases, patience = make([]runtime.DGCase, len(s.cases)), SelectWaits
	for i, each := range s.cases {
		switch {
		case each.Channel == nil:
		case isOwnTimer(each.Channel):
			if patience == SelectWaits {
				patience = longestAbsence
			}
			patience = min(patience, timeUntilDue(each.Channel, absenceIfUnknown))
		case s.isSend(i):
			element, _, _, _ := runtime.DGDescribeChannel(each.Channel)
			cases[i] = runtime.DGCase{Channel: each.Channel, Element: runtime.DGNew(element, element.Size())}
			runtime.DGCopy(element, cases[i].Element, each.Element, 1)
		default:
			cases[i].Channel = each.Channel
		}
	}
	return cases, patience
}

// timeUntilDue returns unknown for a timer that is stopped, and for any of a module older than Go 1.23.
func timeUntilDue(channel unsafe.Pointer, unknown int64) int64 {
	if timer := runtime.DGTimerOf(channel); timer != nil {
		if saved, ok := runtime.DGSaveTimer(timer); ok && saved.When != 0 {
			return max(saved.When+*runtime.DGClockStart-runtime.DGNow(), 0)
		}
	}
	return unknown
}

// dueTimers returns the cases of home's timers that may have fired, at their indices, or nil if there are none.
//
//go:noinline
func (s *selection) dueTimers() (due []runtime.DGCase) {
	now := runtime.DGNow()
	for i, each := range s.cases {
		if o := timerOfHome(each.Channel); o != nil && now >= quietTimers[o.id] {
			if due == nil {
				due = make([]runtime.DGCase, len(s.cases))
			}
			due[i].Channel = each.Channel
		}
	}
	return due
}

// askHome releases the lock while home performs a select, and reports whether a case was chosen.
func (s *selection) askHome(cases []runtime.DGCase, patience int64) bool {
	unlock()
	chosen, closed, value, quiet := SelectAtHome(cases, s.sends, patience)
	lock()

	if chosen < 0 {
		noteQuiet(cases, quiet)
		return false
	}

	if to := s.cases[chosen].Element; !s.isSend(chosen) && to != nil {
		element, _, _, _ := runtime.DGDescribeChannel(s.cases[chosen].Channel)
		if runtime.DGIsShared(to) {
			runtime.DGBeforeReceive(to, element.Size())
		}
		runtime.DGCopy(element, to, value, 1)
	}
	return s.choose(chosen, closed)
}

func noteQuiet(cases []runtime.DGCase, quiet int64) {
	if len(quietTimers) > mostQuietTimers {
		clear(quietTimers)
	}
	for _, each := range cases {
		if o := timerOfHome(each.Channel); o != nil {
			quietTimers[o.id] = runtime.DGNow() + quiet
		}
	}
}

// tryOwnTimers begins at a random case, so that no ticker starves another.
func (s *selection) tryOwnTimers() bool {
	first := runtime.DGRandom(len(s.cases))
	for n := range s.cases {
		if i := (first + n) % len(s.cases); isOwnTimer(s.cases[i].Channel) && s.tryPrivate(i) {
			return true
		}
	}
	return false
}

// SelectHere performs a member's select at home, and may change the cases. It returns the received value, and how long
// all the timers will stay quiet. The caller does not hold the lock.
func SelectHere(cases []runtime.DGCase, sends int, block bool) (chosen int, closed bool, value unsafe.Pointer, quiet int64) {
	for i := sends; i < len(cases); i++ {
		if cases[i].Channel != nil {
			element, _, _, _ := runtime.DGDescribeChannel(cases[i].Channel)
			cases[i].Element = runtime.DGNew(element, element.Size())
		}
	}

	s := selection{cases: cases, sends: sends, block: block, chosen: -1}
	s.perform()
	if !s.isSend(s.chosen) {
		value = cases[s.chosen].Element
	}

	quiet = longestQuiet
	for _, each := range cases {
		if isOwnTimer(each.Channel) {
			quiet = min(quiet, timeUntilDue(each.Channel, absenceIfUnknown))
		}
	}
	return s.chosen, s.closed, value, quiet
}

// lenOfTimer is len for the channel of home's timer, which only a module older than Go 1.23 lets appear buffered. It may
// release the lock.
func lenOfTimer(channel unsafe.Pointer) int {
	if timerOfHome(channel).size == 0 {
		return 0
	}

	unlock()
	defer lock()
	return LenAtHome(channel)
}
