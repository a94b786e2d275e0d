package journal

import (
	"cmp"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"strings"
)

// A Survey finds out whether a handler ranges over a map, or has changed.
//
// A handler that pays each key of a map may ask for a new key before the recorded ones. To the owner that looks like a
// recorded payment whose input has changed, and which must not be made again. So the owner stops the handler before the
// call has an effect, and calls it again and again. Each pass begins with another key, and gets only recorded results.
// Once the passes together have made every recorded call, the handler is known to make all of them still, and the new
// call is a further one. A handler that has changed never makes one of them, and its run is parked.
//
// A Survey lasts for one lease. Its passes follow each other, and each has a History of its own.
type Survey struct {
	// Again is set if the last pass was stopped for the next one.
	Again bool

	seen   map[Position]bool // the calls that a pass has made, by Begin
	stalls map[uint64]bool   // the places at which passes were stopped
	seed   maphash.Seed

	keyActions map[string]bool        // see NoteKey
	turns      map[Position]bool      // see NoteTurn
	successors map[Position]successor // see NoteSuccessor

	passes    int
	fruitless int  // passes since one has made a further call
	limit     int  // of fruitless
	exhausted bool // the present pass is the last one
}

// A survey ends after minPasses without a further call, and passesPerKey more for each new key that it has seen. A Go map
// with a few keys begins with any one of them in at least one of eight passes. With n new keys, one pass in about n
// begins with a given recorded key.
const (
	minPasses    = 128
	passesPerKey = 32
	maxPasses    = 100_000
)

// IsRunning reports whether the present pass is one of many. The first and the last one wait longer for slow
// goroutines. s may be nil.
func (s *Survey) IsRunning() bool { return s != nil && s.passes > 0 && !s.exhausted }

// MayRepeat reports whether the present pass need not be the last one. s may be nil.
func (s *Survey) MayRepeat() bool { return s != nil && !s.exhausted }

// HasSeenAll reports whether each of the calls has its result, and an earlier pass has made it. s may be nil.
func (s *Survey) HasSeenAll(calls []*Call) bool {
	return s != nil && !slices.ContainsFunc(calls, func(c *Call) bool { return c.End == 0 || !s.seen[c.Begin] })
}

// NoteKey notes that a pass has left the recorded order with a call of these actions. So such a call shows the key of a
// turn. s may be nil.
func (s *Survey) NoteKey(actions string) {
	if s == nil {
		return
	}
	if s.keyActions == nil {
		s.keyActions = map[string]bool{}
	}
	s.keyActions[actions] = true
}

// ShowsKey reports whether NoteKey was called for the actions of a plan or a raise. s may be nil.
func (s *Survey) ShowsKey(c *Call) bool {
	return s != nil && s.keyActions != nil && s.IsKey(c.Actions())
}

// IsKey reports whether NoteKey was called for some actions. s may be nil.
func (s *Survey) IsKey(actions string) bool { return s != nil && s.keyActions[actions] }

// successor is the first call that has followed a recorded one.
type successor struct {
	identity uint64
	begin    Position // of its record; 0: it is new
	varies   bool     // another call has followed too
}

// NoteSuccessor notes that a call with an identity has followed the call that began at a position, which is zero at the
// start of a goroutine. c is its record, or nil. Where different calls follow, each begins a turn. s may be nil.
func (s *Survey) NoteSuccessor(after Position, identity string, c *Call) {
	if s == nil {
		return
	}
	if s.successors == nil {
		s.successors = map[Position]successor{}
	}

	now := successor{identity: s.hash(identity)}
	if c != nil {
		now.begin = c.Begin
	}
	first := cmp.Or(s.successors[after], now)
	if first.varies = first.varies || first.identity != now.identity; first.varies {
		s.NoteTurn(first.begin)
		s.NoteTurn(now.begin)
	}
	s.successors[after] = first
}

func (s *Survey) hash(text string) uint64 {
	if s.seed == (maphash.Seed{}) {
		s.seed = maphash.MakeSeed()
	}
	return maphash.String(s.seed, text)
}

// NoteTurn notes that the plan or raise at a position begins a turn. s may be nil.
func (s *Survey) NoteTurn(at Position) {
	if s == nil || s.turns[at] {
		return
	}
	if s.turns == nil {
		s.turns = map[Position]bool{}
	}
	s.turns[at], s.fruitless = true, 0
}

// BeginsTurn reports whether NoteTurn was called for c. s may be nil.
func (s *Survey) BeginsTurn(c *Call) bool { return s != nil && s.turns[c.Begin] }

// IsInFirstHalf reports whether less than half of the passes that may show nothing new are over. s may be nil.
func (s *Survey) IsInFirstHalf() bool { return s != nil && s.fruitless < s.limit/2 }

// Actions names the actions of a plan, or the event of a raise.
func (c *Call) Actions() string {
	if c.Kind == PlanCall {
		return c.Plan.Shape.Actions()
	}
	return c.Key
}

// Actions names the actions of the plan.
func (p *Plan) Actions() string {
	var kinds []string
	for i := range p.Steps {
		kinds = append(kinds, p.Steps[i].Kind)
	}
	slices.Sort(kinds)
	return strings.Join(slices.Compact(kinds), "\x00")
}

// MayHaveSwapped reports whether some calls may be missing because goroutines have got each other's results. The passes
// of a survey then prove nothing together: each may give another goroutine its own result, while the calls of the others
// look new and are recorded ones with wrong inputs. missing is in the order of the journal.
func (h *History) MayHaveSwapped(missing []*Call) bool {
	if len(missing) == 0 {
		return false
	}

	// Equal calls cannot be swapped if all calls had ended between them, and the handler has made these again.
	results := map[string]string{}
	var open Position // the latest end of the calls so far
	hasWaited := false
	for _, c := range h.Calls {
		if c.IsOpenWait() {
			continue
		}
		if hasWaited && open < c.Begin && c.Begin < missing[0].Begin {
			results, hasWaited = map[string]string{}, false
		}
		open, hasWaited = max(open, cmp.Or(c.End, math.MaxInt)), hasWaited || c.End != c.Begin

		content, result := c.contentAndResult()
		if earlier, ok := results[content]; ok && earlier != result {
			return true
		}
		results[content] = result
	}
	return false
}

// DifferOnlyInResult reports whether two plans are equal, and have different results or only one has a result.
func DifferOnlyInResult(a, b *PlanHistory) bool {
	groups := groupEqualWork([]*Call{&a.Call, &b.Call})
	content, _ := a.contentAndResult()
	return groups[content].differ
}

// HaveEqualWork reports whether two of the calls are equal plans or raises that cannot stand for each other.
func HaveEqualWork(calls []*Call) bool {
	for _, g := range groupEqualWork(calls) {
		if g.differ || g.isShared {
			return true
		}
	}
	return false
}

// equalWork describes the plans or raises with one content.
type equalWork struct {
	result, follows string // of the first one: its result, and the content of the plan or raise before it

	differ   bool // in their results; that of an open call is its own
	isShared bool // they follow different calls, as a step that each turn of a loop makes
}

func groupEqualWork(calls []*Call) map[string]*equalWork {
	groups := map[string]*equalWork{}
	var previous string
	for _, c := range calls {
		if !c.IsWork() {
			continue
		}

		content, result := c.contentAndResult()
		if groups[content] == nil {
			groups[content] = &equalWork{result: result, follows: previous}
		}
		g := groups[content]
		g.differ, g.isShared = g.differ || result != g.result, g.isShared || previous != g.follows && previous != content
		previous = content
	}
	return groups
}

// equalsOf describes the calls that equal a plan or a raise. The plans must have their ends.
func (h *History) equalsOf(c *Call) equalWork {
	if h.equalWork == nil {
		h.equalWork = groupEqualWork(h.Calls)
	}
	content, _ := c.contentAndResult()
	return *cmp.Or(h.equalWork[content], &equalWork{})
}

// HasOtherResult reports whether the plans or raises that equal c have different results.
func (h *History) HasOtherResult(c *Call) bool { return h.equalsOf(c).differ }

// IsSharedByTurns reports whether the plans or raises that equal c follow different calls.
func (h *History) IsSharedByTurns(c *Call) bool { return h.equalsOf(c).isShared }

// contentAndResult returns what tells the call from others, and what the handler has got from it.
func (c *Call) contentAndResult() (content, result string) {
	switch c.Kind {
	case PlanCall:
		var asked, got []byte
		for i, f := range c.Plan.Facts() {
			s := &c.Plan.Shape.Steps[i]
			asked, got = fmt.Appendf(asked, "%q%q%q", s.Kind, s.Node, f.Input), fmt.Appendf(got, "%t%q", f.OK, f.Result)
		}
		return string(asked), fmt.Sprint(c.End == 0, string(got))
	case RaisedCall:
		return fmt.Sprintf("raise %q%q%q", c.Key, c.Raise.Options, c.Raise.Input), c.Raise.Token
	case SignalCall:
		return c.Key, fmt.Sprintf("%q%q", c.Signal.Value, c.Signal.Err)
	default:
		return c.Key, string(c.Result)
	}
}

// Repeat notes which calls the present pass has claimed, and asks for another pass. stall identifies the calls in which
// the pass is blocked.
func (s *Survey) Repeat(calls []*Call, stall string) {
	if s.passes == 0 {
		s.seen, s.stalls = map[Position]bool{}, map[uint64]bool{}
	}

	s.passes++
	s.fruitless++
	for _, c := range calls {
		if c.Claimed && !s.seen[c.Begin] {
			s.seen[c.Begin], s.fruitless = true, 0
		}
	}
	s.stalls[s.hash(stall)] = true

	// Calls that never repeat have random inputs, and are not the keys of a map.
	s.limit = minPasses
	if len(s.stalls) > 1 && len(s.stalls) < s.passes {
		s.limit += passesPerKey * len(s.stalls)
	}
	s.exhausted, s.Again = s.fruitless >= s.limit || s.passes >= maxPasses, true
}
