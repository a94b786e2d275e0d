package journal

import (
	"cmp"
	"slices"
	"strings"
)

// Names of the Value records that say how a journal is replayed. See docs/adr/replay.md.
const (
	// ExactValue marks a journal that has the content and the order of all calls. Earlier releases write none.
	ExactValue = "exact"
	// LenientValue says that an owner has gone on although its handler differed. The journal is exact again from
	// the next ExactValue.
	LenientValue = "lenient"
	// LostValue is the prefix, before a plan or the token of a raise, which says that another branch of Run.First has cancelled it.
	LostValue = "lost "
)

// The keys of the calls that return a value without waiting. Each is also the name of its Value record.
const (
	NowValue     = "now"
	RandValue    = "rand"
	MembersValue = "members"
)

// A Position orders the records of one History. Records have even positions, so that the end of a sleep that no record
// shows fits between two. Zero is before all records.
type Position int

// PositionStep is the distance between two records.
const PositionStep = 2

// CallKind says what a handler has asked for.
type CallKind uint8

// The kinds of calls.
const (
	PlanCall CallKind = iota
	RaisedCall
	SleptCall
	SignalCall
	ValueCall
)

// A Call is one recorded request of a handler, with its place in the journal.
type Call struct {
	Kind CallKind

	// Key is the content of a sleep, a wait for a signal or a value. Many calls may have the same. For a plan it is
	// the name, and for a raise the event.
	Key string

	Begin   Position
	End     Position // of its result; 0: it has none yet. The owner sets that of a plan
	BeganAt int64    // ns since 1970
	EndedAt int64    // likewise

	// LooseBefore is not zero if an adoption or a retry may have moved or dropped the call. A result before this position
	// then has no place in the order of results.
	LooseBefore Position

	// Kept says that an adopted handler has made this value, sleep or finished wait. It stays required although it is
	// loose: without it, the next equal call would get its record.
	Kept bool

	// Rival names a plan or a signal in the same call of Run.First, for a sleep or a wait for a signal that has ended there.
	Rival string

	Claimed bool // set by the owner: the handler has made this call again

	Result []byte       // of a ValueCall
	Plan   *PlanHistory // of a PlanCall
	Raise  *RaiseCall   // of a RaisedCall
	Sleep  *SleepCall   // of a SleptCall
	Signal *SignalWait  // of a SignalCall
}

// IsLoose reports whether the call has no fixed place in the journal.
func (c *Call) IsLoose() bool { return c.LooseBefore != 0 }

// IsWork reports whether the call is a plan or a raise.
func (c *Call) IsWork() bool { return c.Kind == PlanCall || c.Kind == RaisedCall }

// IsRequired reports whether the handler must make the call again.
func (c *Call) IsRequired() bool {
	if c.Kind == PlanCall {
		return !c.Plan.PassedOver
	}
	return !c.IsLoose() || c.Kept
}

// String describes the call for an operator.
func (c *Call) String() string {
	switch c.Kind {
	case PlanCall:
		return DescribePlan(c.Plan.Shape)
	case RaisedCall:
		return "a raise of " + c.Key
	default:
		return DescribeKey(c.Key)
	}
}

// DescribePlan names a plan and its first step.
func DescribePlan(p *Plan) string {
	text := `plan "` + p.Name + `"`
	switch len(p.Steps) {
	case 0:
		return text
	case 1:
		return text + " (" + p.Steps[0].Kind + ")"
	default:
		return text + " (" + p.Steps[0].Kind + ", …)"
	}
}

// DescribeKey describes the call that has a key.
func DescribeKey(key string) string {
	switch key {
	case NowValue:
		return "Run.Now"
	case RandValue:
		return "Run.Rand"
	case MembersValue:
		return "Run.Members"
	default:
		return "the " + key
	}
}

// keyedCalls are the calls with one key.
type keyedCalls struct {
	all     []*Call
	claimed int // all[:claimed] are claimed
}

// addCall appends a call that begins with the current record.
func (h *History) addCall(c *Call, kind CallKind, key string) {
	c.Kind, c.Key, c.Begin, c.BeganAt = kind, key, h.Last, h.lastAt
	c.Kept = h.isBeingAdopted && !c.IsWork()
	h.Calls = append(h.Calls, c)
	if kind != PlanCall && kind != RaisedCall {
		h.fileByKey(c)
	}
}

// fileByKey adds a call to those with its key, in the order of the journal.
func (h *History) fileByKey(c *Call) {
	if h.byKey == nil {
		h.byKey = map[string]keyedCalls{}
	}

	all := h.byKey[c.Key].all
	at, _ := slices.BinarySearchFunc(all, c.Begin, func(other *Call, begin Position) int { return cmp.Compare(other.Begin, begin) })
	h.byKey[c.Key] = keyedCalls{all: slices.Insert(all, at, c)}
}

// endCall notes that the current record is the result of c.
func (h *History) endCall(c *Call) { c.End, c.EndedAt = h.Last, h.lastAt }

// Unclaimed returns the recorded calls with a key, from the first one that is not claimed.
func (h *History) Unclaimed(key string) []*Call {
	calls := h.byKey[key]
	for calls.claimed < len(calls.all) && calls.all[calls.claimed].Claimed {
		calls.claimed++
		h.byKey[key] = calls
	}
	return calls.all[calls.claimed:]
}

// Unclaim takes back the claim on a sleep, a wait for a signal or a value.
func (h *History) Unclaim(c *Call) {
	c.Claimed, h.byKey[c.Key] = false, keyedCalls{all: h.byKey[c.Key].all}
}

// Count returns how many recorded calls have a key.
func (h *History) Count(key string) int { return len(h.byKey[key].all) }

// HasUnreached reports whether the replay has yet to reach a plan, a sleep or a wait for a signal.
func (h *History) HasUnreached() bool {
	return slices.ContainsFunc(h.Calls, func(c *Call) bool {
		if c.Kind == PlanCall {
			return c.Plan.IsAwaited()
		}
		return !c.Claimed && (c.Kind == SleptCall || c.Kind == SignalCall)
	})
}

// IsExact reports whether the exact rules apply to the replay of the journal.
func (h *History) IsExact() bool { return h.WasExact() && !h.lenient }

// WasExact reports whether only releases that write exact journals have written calls into this one.
func (h *History) WasExact() bool { return h.marked && !h.hasOldSleep }

// addMark applies a record that says how the journal is replayed, and reports whether the name is that of one.
func (h *History) addMark(name string, v []byte) bool {
	switch name {
	case ExactValue:
		if h.lenient {
			h.loosen(h.Calls)
			h.parkedFor, h.loosenedAt = nil, 0
		}
		h.marked, h.lenient, h.isBeingAdopted = true, false, false
		h.firstMark = cmp.Or(h.firstMark, string(v))
	case LenientValue:
		h.lenient, h.isBeingAdopted = true, string(v) == adoptionMark
		h.forgetKept()
		h.loosenedAt = cmp.Or(h.loosenedAt, h.Last)
		clear(h.openWaits)
	default:
		return false
	}
	return true
}

// loosenAfterLastPlan handles the record of a retry. The retry has dropped the failed waits after the last plan, and has
// kept the signals, so the handler may now take another path there. If the last plans are passed over, that holds from
// the first of them on.
func (h *History) loosenAfterLastPlan() {
	first := 0
	for i, c := range slices.Backward(h.Calls) {
		switch {
		case c.Kind != PlanCall:
		case c.Plan.PassedOver:
			first = i + 1
			h.loosen(h.Calls[i:first])
		default:
			h.loosen(h.Calls[cmp.Or(first, i+1):])
			return
		}
	}
	h.loosen(h.Calls[first:])
}

func (h *History) loosen(calls []*Call) {
	for _, c := range calls {
		c.LooseBefore = h.Last
	}
}

// LoosenValuesOfInputs loosens the values that were drawn during a plan with computed inputs. An input function may
// have drawn them, and a replay calls that before the plan is claimed, or not at all. The plans must have their ends.
func (h *History) LoosenValuesOfInputs() {
	var until Position
	for _, c := range h.Calls {
		switch {
		case c.Kind == PlanCall && slices.ContainsFunc(c.Plan.Shape.Steps, func(s Step) bool { return s.Computed }):
			until = max(until, cmp.Or(c.End, h.Last+1))
		case c.Kind == ValueCall && c.Begin < until:
			c.LooseBefore, c.Kept = h.Last+1, false
		}
	}
}

// endOverdueSleeps gives an end to the sleeps whose time was over when a later call began. Earlier releases do not
// record the end of a sleep.
func (h *History) endOverdueSleeps() {
	for i, c := range h.Calls {
		if c.Kind != SleptCall || c.End != 0 {
			continue
		}

		later := h.Calls[i+1:]
		next, _ := slices.BinarySearchFunc(later, c.Sleep.Until, func(c *Call, until int64) int { return cmp.Compare(c.BeganAt, until) })
		// A release that has Run.First records the end. With this one, a timer would beat a signal that its rival has taken.
		if next < len(later) && (later[next].Kind != SignalCall || !later[next].Signal.inRace) {
			c.End, c.EndedAt = later[next].Begin-1, c.Sleep.Until
		}
	}
}

// IsReplayState reports whether a Value record only serves the replay, and means nothing to a reader of the run.
func IsReplayState(name string) bool {
	return name == ExactValue || name == LenientValue || name == SleepKeyValue || isSleepNote(name) ||
		name == openWaitValue || name == droppedValue || name == keptValue || name == trailValue || name == sentinelValue || name == replyDigestValue ||
		strings.HasPrefix(name, adoptedStepsValue) || strings.HasPrefix(name, changeValue) ||
		strings.HasPrefix(name, RivalValue) || strings.HasPrefix(name, ReadingValue) || strings.HasPrefix(name, LostValue)
}
