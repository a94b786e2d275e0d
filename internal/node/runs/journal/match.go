package journal

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// CurrentPlan is a plan as the handler builds it now, for comparison with a recorded plan.
type CurrentPlan struct {
	Plan *Plan
	Node string // the node that handles the run

	// The functions may be nil.

	// Formerly returns the earlier names of a step's kind.
	Formerly func(step int) []string
	// Same reports whether two different encodings of a step's input have the same value.
	Same func(step int, a, b []byte) bool
	// Compute returns the input of a computed step. Bind has been called for its dependencies.
	Compute func(step int) ([]byte, error)
	// Bind passes the facts of the recorded step with which step is paired; nil undoes the pairing.
	Bind func(step int, rec *StepFacts)
}

// StepMatch pairs the steps of a current plan with the recorded steps.
type StepMatch struct {
	JournalStep   []int // the recorded step for each current step; -1: none
	Complete      bool  // the plans are equal, except for the order of steps and changed inputs
	SentChanged   []int // steps whose input has changed since they were sent
	UnsentChanged bool  // the input of an unsent step has changed
	ProvenInputs  int   // number of computed inputs that equal the recorded ones
}

// Same reports whether the plan can continue where the journal ends.
func (f *StepMatch) Same() bool { return f.Complete && len(f.SentChanged) == 0 }

// maxTries limits the number of inputs that one Match computes or compares to identify steps.
const maxTries = 1 << 17

// maxRestarts limits how often a search that left steps unpaired is repeated. Where large parts of a
// plan look alike, an early pairing may take the place that another step needs.
const maxRestarts = 16

// StepFacts summarizes the records of one step.
type StepFacts struct {
	Sent   bool
	Known  bool   // Input is known
	Input  []byte // with which the step was or will be sent
	OK     bool
	Result []byte
	Node   string
}

// Facts returns the summary of each step.
func (p *PlanHistory) Facts() []StepFacts {
	all := make([]StepFacts, len(p.Shape.Steps))
	for i := range p.Shape.Steps {
		s := &p.Shape.Steps[i]
		all[i].Known, all[i].Input = !s.Computed, s.Input
	}

	for i := range p.Records {
		r := &p.Records[i].Record
		switch {
		case r.Undo:
		case r.Kind == Sent:
			f := &all[r.Step]
			f.Sent, f.Node = true, r.Node
			if r.HasInput {
				f.Known, f.Input = true, r.Input
			}
		case r.Kind == Reported && r.Report.Outcome == wire.OK:
			all[r.Step].OK, all[r.Step].Result = true, r.Report.Payload
		case r.Kind == Ended, r.Kind == Decided:
			all[r.Step].Sent = true // it has an outcome, so it counts as sent
		}
	}
	return all
}

// Match pairs the steps of the current plan with the recorded steps. Steps are distinguished by
// kind, target, explicit name, dependencies, dependents and input, never by their order. Identical
// steps are interchangeable.
//
// With partial, either plan may lack steps of the other, and dependents are ignored.
func (p *PlanHistory) Match(current *CurrentPlan, partial bool) StepMatch {
	m := &matcher{history: p, facts: p.Facts(), current: current, partial: partial, triesLeft: maxTries}
	m.targets = p.currentTargets(current)
	if !partial && m.matchInOrder() {
		return m.result()
	}

	m.reset()
	m.assignColors()
	if !m.refineColors() && !partial {
		return m.result()
	}

	m.search()
	for turn := uint64(1); turn <= maxRestarts && !partial && slices.Contains(m.recOf, -1) && m.triesLeft > 0; turn++ {
		m.rng = rand.New(rand.NewPCG(0, turn)) // the same choices for the same journal
		m.reset()
		m.search()
	}

	if partial {
		m.bindRemaining()
	}
	return m.result()
}

// OnlyTargetsChanged reports whether the plans differ only in the targets of unsent steps. The new
// shape can then be adopted without an operator's decision.
func (p *PlanHistory) OnlyTargetsChanged(current *CurrentPlan) bool {
	retargeted := *p
	retargeted.Shape = &Plan{Name: p.Shape.Name, Rollback: p.Shape.Rollback, Steps: slices.Clone(p.Shape.Steps)}

	changed := false
	for i, f := range p.Facts() {
		s := &retargeted.Shape.Steps[i]
		k := slices.IndexFunc(current.Plan.Steps, func(cur Step) bool { return cur.Name == s.Name })
		if f.Sent || k < 0 {
			continue
		}
		cur := &current.Plan.Steps[k]
		changed = changed || s.Node != cur.Node || !slices.Equal(s.Labels, cur.Labels)
		s.Node, s.Labels, s.Elsewhere = cur.Node, cur.Labels, cur.Elsewhere
	}
	if !changed {
		return false
	}

	match := retargeted.Match(current, false)
	return match.Same()
}

// currentTargets returns the targets of the recorded steps. A step that targeted the run's former
// owner now targets the current owner, unless the current plan still names the former one.
func (p *PlanHistory) currentTargets(current *CurrentPlan) []string {
	nodes := make([]string, len(p.Shape.Steps))
	named := map[string]bool{}
	for i := range current.Plan.Steps {
		named[current.Plan.Steps[i].Node] = true
	}

	for i := range nodes {
		s := &p.Shape.Steps[i]
		if nodes[i] = s.Node; s.Node != "" && !s.Elsewhere && !named[s.Node] && named[current.Node] {
			nodes[i] = current.Node
		}
	}
	return nodes
}

// matcher is the state of one Match, a search for an isomorphism between two graphs of steps. In its
// methods, cur is the index of a current step and rec that of a recorded step.
//
// Comparing by index is not enough, because a handler may add its steps in another order each time,
// for example from a Go map. The phases are:
//
//  1. matchInOrder tries the common case, in which the order is the same.
//  2. assignColors gives each step a color. Only steps of equal color can be paired.
//  3. refineColors splits the colors by those of dependencies and dependents.
//  4. search pairs steps of equal color. It goes from last to first, because pairing a step also
//     pairs its dependencies, and it tries the same index first. If steps remain unpaired, it is
//     repeated with pseudo-random choices.
//  5. For a partial match, bindRemaining pairs steps whose dependencies have changed.
type matcher struct {
	history   *PlanHistory
	facts     []StepFacts
	targets   []string // of the recorded steps; see currentTargets
	current   *CurrentPlan
	partial   bool
	triesLeft int
	rng       *rand.Rand // chooses among steps of one color; nil in the first search

	recOf, curOf []int // the pairing, by current and by recorded step; -1: unpaired
	trail        []int // current steps that this tryBind has paired
	provenInputs int

	unique        []bool         // by current step: its name or kind identifies it, whatever its input
	unsentChanged bool           // an unsent step was paired despite another input
	initialColors [2][]int       // current and recorded colors before refinement; only if partial
	colors        map[string]int // by signature
	curColors     []int
	recColors     []int
	classes       map[int][]int // recorded steps by color
}

// reset undoes all pairings.
func (m *matcher) reset() {
	for i := range m.recOf {
		if m.recOf[i] >= 0 {
			m.notifyBind(i, -1)
		}
	}

	m.trail = m.trail[:0]
	m.recOf, m.curOf = make([]int, len(m.current.Plan.Steps)), make([]int, len(m.history.Shape.Steps))
	for i := range m.recOf {
		m.recOf[i] = -1
	}
	for i := range m.curOf {
		m.curOf[i] = -1
	}
	m.provenInputs = 0
}

// matchInOrder pairs the steps by index, and reports whether the plans are equal that way.
func (m *matcher) matchInOrder() bool {
	recPlan, curPlan := m.history.Shape, m.current.Plan
	m.reset()
	if recPlan.Rollback != curPlan.Rollback || len(recPlan.Steps) != len(curPlan.Steps) {
		return false
	}

	for i := range recPlan.Steps {
		a, b, f := &recPlan.Steps[i], &curPlan.Steps[i], &m.facts[i]
		if a.Name != b.Name || m.targets[i] != b.Node || !a.sameWork(b) || a.Computed != b.Computed || !slices.Equal(a.After, b.After) ||
			!b.Computed && !m.sameInput(i, b.Input, f.Input) {
			return false
		}
	}

	for i := range recPlan.Steps {
		m.bind(i, i)
		if !m.verifyInput(i) {
			return false
		}
	}
	return true
}

// sameWork reports whether two steps do the same, ignoring their names, nodes and inputs.
func (s *Step) sameWork(x *Step) bool {
	return s.Kind == x.Kind && s.Event == x.Event && s.Undo == x.Undo && s.Pivot == x.Pivot && slices.Equal(s.Labels, x.Labels)
}

// sameInput reports whether two inputs of a step have the same value.
func (m *matcher) sameInput(cur int, a, b []byte) bool {
	return bytes.Equal(a, b) || m.current.Same != nil && m.current.Same(cur, a, b)
}

// verifyInput computes the input of a paired step, and reports whether it equals the recorded one.
// It returns true if the input is not computed or was not recorded.
func (m *matcher) verifyInput(cur int) bool {
	f := &m.facts[m.recOf[cur]]
	if !m.current.Plan.Steps[cur].Computed || !f.Sent || !f.Known || m.current.Compute == nil {
		return true
	}

	m.triesLeft--
	in, err := m.current.Compute(cur)
	if err != nil || !m.sameInput(cur, in, f.Input) {
		return false
	}
	m.provenInputs++
	return true
}

func (m *matcher) bind(cur, rec int) {
	m.recOf[cur], m.curOf[rec] = rec, cur
	m.trail = append(m.trail, cur)
	m.notifyBind(cur, rec)
}

func (m *matcher) notifyBind(cur, rec int) {
	switch {
	case m.current.Bind == nil:
	case rec < 0:
		m.current.Bind(cur, nil)
	default:
		m.current.Bind(cur, &m.facts[rec])
	}
}

// unbindTrail undoes the pairings of a failed tryBind.
func (m *matcher) unbindTrail() {
	for _, i := range m.trail {
		m.curOf[m.recOf[i]], m.recOf[i] = -1, -1
		m.notifyBind(i, -1)
	}
	m.trail = m.trail[:0]
}

// isDefaultName reports whether name could have been generated from kind: kind, kind-2, kind-3 …
func isDefaultName(name, kind string) bool {
	rest, ok := strings.CutPrefix(name, kind)
	if !ok || rest == "" {
		return ok
	}
	n, err := strconv.Atoi(strings.TrimPrefix(rest, "-"))
	return rest[0] == '-' && err == nil && n > 1
}

// colorOf returns the color for a signature, allocating one if the signature is new.
func (m *matcher) colorOf(b []byte) int {
	n, ok := m.colors[string(b)]
	if !ok {
		n = len(m.colors)
		m.colors[string(b)] = n
	}
	return n
}

// assignColors gives the steps their initial colors, by their work and their inputs.
func (m *matcher) assignColors() {
	recPlan, curPlan := m.history.Shape, m.current.Plan
	m.colors = make(map[string]int, 2*len(recPlan.Steps))
	explicitNames := map[string]bool{}
	for i := range curPlan.Steps {
		if s := &curPlan.Steps[i]; !s.Unnamed {
			explicitNames[s.Name] = true
		}
	}

	workColor := func(s *Step, node string, named bool) int {
		b := append(append([]byte{0}, s.Kind...), 0)
		b = append(append(b, node...), 0)
		labels := slices.Clone(s.Labels)
		slices.Sort(labels)
		for _, l := range labels {
			b = append(append(b, l...), 0)
		}
		for _, is := range [...]bool{s.Event, s.Undo, s.Pivot, named} {
			b = strconv.AppendBool(b, is)
		}
		if named {
			b = append(b, s.Name...)
		}
		return m.colorOf(b)
	}

	m.curColors, m.recColors = make([]int, len(curPlan.Steps)), make([]int, len(recPlan.Steps))
	groups := map[int]*stepGroup{}
	groupOf := func(workColor int) *stepGroup {
		g := groups[workColor]
		if g == nil {
			g = &stepGroup{}
			groups[workColor] = g
		}
		return g
	}

	for i := range curPlan.Steps {
		s := &curPlan.Steps[i]
		m.curColors[i] = workColor(s, s.Node, !s.Unnamed)
		g := groupOf(m.curColors[i])
		g.cur = append(g.cur, i)
	}
	for i := range recPlan.Steps {
		s := &recPlan.Steps[i]
		m.recColors[i] = workColor(s, m.targets[i], explicitNames[s.Name] || !isDefaultName(s.Name, s.Kind))
		g := groupOf(m.recColors[i])
		g.rec = append(g.rec, i)
	}

	// Inputs matter only where several steps do the same work.
	m.unique = make([]bool, len(curPlan.Steps))
	for _, g := range groups {
		if len(g.cur) == 1 && len(g.rec) <= 1 {
			m.unique[g.cur[0]] = true
		} else if len(g.cur) > 0 && len(g.rec) > 0 {
			m.colorByInput(g)
		}
	}
}

// stepGroup lists the current and the recorded steps that do the same work.
type stepGroup struct{ cur, rec []int }

// colorByInput splits the color of a group by the inputs of its steps.
func (m *matcher) colorByInput(g *stepGroup) {
	const computed, other = "c", "o"
	color := func(workColor int, what string, input []byte) int {
		b := binary.AppendUvarint([]byte{1}, uint64(workColor))
		return m.colorOf(append(append(append(b, what...), 0), input...))
	}

	free := map[string][]int{} // recorded steps by input
	for _, i := range g.rec {
		f := &m.facts[i]
		if m.history.Shape.Steps[i].Computed {
			m.recColors[i] = color(m.recColors[i], computed, nil)
			continue
		}
		free[string(f.Input)] = append(free[string(f.Input)], i)
	}

	// Inputs with equal bytes get the same color.
	workColor := m.curColors[g.cur[0]]
	var curLeft []int // current steps without such a partner
	for _, i := range g.cur {
		s := &m.current.Plan.Steps[i]
		if s.Computed {
			m.curColors[i] = color(workColor, computed, nil)
			continue
		}
		if is := free[string(s.Input)]; len(is) > 0 {
			free[string(s.Input)] = is[1:]
			m.curColors[i] = color(workColor, "", s.Input)
			m.recColors[is[0]] = m.curColors[i]
			continue
		}
		curLeft = append(curLeft, i)
	}

	// For the others, look for an equal value, and then for any unsent step.
	var recLeft []int
	for _, is := range free {
		recLeft = append(recLeft, is...)
	}
	slices.Sort(recLeft)
	for _, i := range curLeft {
		m.curColors[i] = color(workColor, "", m.current.Plan.Steps[i].Input)
		if at := slices.IndexFunc(recLeft, func(rec int) bool {
			return m.spendTry() && m.sameInput(i, m.current.Plan.Steps[i].Input, m.facts[rec].Input)
		}); at >= 0 {
			m.recColors[recLeft[at]] = m.curColors[i]
			recLeft = slices.Delete(recLeft, at, at+1)
			continue
		}
		if at := slices.IndexFunc(recLeft, func(rec int) bool { return !m.facts[rec].Sent }); at >= 0 { // an unsent step has no records to misattribute
			m.unsentChanged = true
			m.curColors[i] = color(workColor, other, nil)
			m.recColors[recLeft[at]] = m.curColors[i]
			recLeft = slices.Delete(recLeft, at, at+1)
		}
	}

	for _, i := range recLeft {
		m.recColors[i] = color(workColor, "gone", binary.AppendUvarint(nil, uint64(i)))
	}
}

// spendTry uses up one try, and reports whether any are left.
func (m *matcher) spendTry() bool {
	m.triesLeft--
	return m.triesLeft > 0
}

// refineColors refines the colors by those of neighboring steps, until that separates no more steps.
// It reports whether both plans have the same colors.
func (m *matcher) refineColors() (same bool) {
	recPlan, curPlan := m.history.Shape, m.current.Plan
	dependencies := func(p *Plan, i int) []uint32 { return p.Steps[i].After }
	if m.partial { // dependents may be missing
		m.initialColors = [2][]int{slices.Clone(m.curColors), slices.Clone(m.recColors)}
		m.refineOnce(curPlan, m.curColors, dependencies, false)
		m.refineOnce(recPlan, m.recColors, dependencies, false)
		return true
	}

	dependentsIn := func(p *Plan) func(*Plan, int) []uint32 {
		next := make([][]uint32, len(p.Steps))
		for i := range p.Steps {
			for _, a := range p.Steps[i].After {
				next[a] = append(next[a], uint32(i))
			}
		}
		return func(_ *Plan, i int) []uint32 { return next[i] }
	}
	curDependents, recDependents := dependentsIn(curPlan), dependentsIn(recPlan)

	for count := 0; ; {
		a, b := slices.Clone(m.curColors), slices.Clone(m.recColors)
		slices.Sort(a)
		slices.Sort(b)
		if !slices.Equal(a, b) {
			return false
		}

		n := len(slices.Compact(a))
		if n == count || n == len(b) {
			return true
		}
		count = n

		m.refineOnce(curPlan, m.curColors, dependencies, false)
		m.refineOnce(recPlan, m.recColors, dependencies, false)
		m.refineOnce(curPlan, m.curColors, curDependents, true)
		m.refineOnce(recPlan, m.recColors, recDependents, true)
	}
}

// refineOnce recolors each step by its own color and those of its neighbors. It visits the neighbors
// first: backward is set if they are dependents.
func (m *matcher) refineOnce(p *Plan, colors []int, neighbors func(*Plan, int) []uint32, backward bool) {
	var steps []uint32
	var near []int // colors of the neighbors, as a multiset
	b := make([]byte, 0, 64)
	for k := range colors {
		i := k
		if backward {
			i = len(colors) - 1 - k
		}

		steps = append(steps[:0], neighbors(p, i)...)
		slices.Sort(steps)
		near = near[:0]
		for _, a := range slices.Compact(steps) { // a neighbor may be listed twice
			near = append(near, colors[a])
		}
		slices.Sort(near)

		b = append(b[:0], 2)
		if backward {
			b[0] = 3
		}
		b = binary.AppendUvarint(b, uint64(colors[i]))
		for _, c := range near {
			b = binary.AppendUvarint(b, uint64(c))
		}
		colors[i] = m.colorOf(b)
	}
}

// choose returns a number in [0, n): 0 in the first search, and a pseudo-random one in later ones.
func (m *matcher) choose(n int) int {
	if m.rng == nil {
		return 0
	}
	return m.rng.IntN(n)
}

// search pairs each current step with a recorded step, beginning with those that a computed input
// identifies.
func (m *matcher) search() {
	m.classes = map[int][]int{}
	for i, c := range m.recColors {
		m.classes[c] = append(m.classes[c], i)
	}
	for _, c := range slices.Sorted(maps.Keys(m.classes)) {
		class := m.classes[c]
		first := m.choose(len(class))
		m.classes[c] = slices.Concat(class[first:], class[:first])
	}

	hasComputedInput := func(rec int) bool {
		f := &m.facts[rec]
		return m.history.Shape.Steps[rec].Computed && f.Sent && f.Known
	}
	last := len(m.curColors) - 1 - m.choose(len(m.curColors))
	for k := range m.curColors {
		i := (last - k + len(m.curColors)) % len(m.curColors)
		if m.current.Plan.Steps[i].Computed && m.recOf[i] < 0 {
			m.findPartner(i, hasComputedInput)
		}
	}

	for i := len(m.curColors) - 1; i >= 0; i-- {
		if m.recOf[i] < 0 {
			m.findPartner(i, func(rec int) bool { return m.unique[i] || !m.current.Plan.Steps[i].Computed || !hasComputedInput(rec) })
		}
	}
}

// bindRemaining pairs steps that differ only in their dependencies.
func (m *matcher) bindRemaining() {
	free := map[int][]int{}
	for i, c := range m.initialColors[1] {
		if m.curOf[i] < 0 {
			free[c] = append(free[c], i)
		}
	}

	for i, c := range m.initialColors[0] {
		if is := free[c]; m.recOf[i] < 0 && len(is) > 0 {
			free[c] = is[1:]
			m.bind(i, is[0])
		}
	}
}

// findPartner pairs a current step with an eligible recorded step of its color, if one fits.
func (m *matcher) findPartner(cur int, eligible func(rec int) bool) {
	c := m.curColors[cur]
	if m.rng == nil && cur < len(m.recColors) && m.recColors[cur] == c && m.curOf[cur] < 0 && eligible(cur) && m.tryBind(cur, cur) {
		return
	}

	class := m.classes[c]
	for len(class) > 0 && m.curOf[class[0]] >= 0 {
		class = class[1:]
	}
	m.classes[c] = class
	for _, rec := range class {
		if m.curOf[rec] < 0 && eligible(rec) && (m.tryBind(cur, rec) || m.triesLeft <= 0) {
			return
		}
	}
}

// tryBind pairs two steps and their dependencies, and verifies their computed inputs. If they do not
// fit, it undoes these pairings and returns false.
func (m *matcher) tryBind(cur, rec int) bool {
	m.trail = m.trail[:0]
	ok := m.unify(cur, rec)
	if ok {
		slices.Sort(m.trail) // inputs are computed from the results of earlier steps
		for _, i := range m.trail {
			if ok = m.unique[i] || m.verifyInput(i); !ok {
				break
			}
		}
	}

	if !ok {
		m.unbindTrail()
	}
	return ok
}

// unify pairs two steps and, recursively, their dependencies. It reports whether that is consistent
// with the colors and the existing pairings.
func (m *matcher) unify(cur, rec int) bool {
	if m.recOf[cur] == rec {
		return true
	}
	if m.recOf[cur] >= 0 || m.curOf[rec] >= 0 || m.curColors[cur] != m.recColors[rec] {
		return false
	}
	m.bind(cur, rec)

	curDeps, recDeps := m.current.Plan.Steps[cur].After, m.history.Shape.Steps[rec].After
	for k, a := range curDeps {
		to := m.recOf[a]
		if to < 0 && m.rng == nil && k < len(recDeps) && m.curOf[recDeps[k]] < 0 && m.recColors[recDeps[k]] == m.curColors[a] {
			to = int(recDeps[k])
		}
		if to < 0 && len(recDeps) > 0 {
			first := m.choose(len(recDeps))
			for at := range recDeps {
				if x := recDeps[(first+at)%len(recDeps)]; m.curOf[x] < 0 && m.recColors[x] == m.curColors[a] {
					to = int(x)
					break
				}
			}
		}
		if to < 0 || !slices.Contains(recDeps, uint32(to)) || !m.unify(int(a), to) {
			return false
		}
	}

	// The recorded step must have no further dependencies.
	for _, x := range recDeps {
		if m.curOf[x] < 0 || !slices.Contains(curDeps, uint32(m.curOf[x])) {
			return false
		}
	}
	return true
}

// result returns the pairing, and checks the inputs of steps that were paired regardless of them.
func (m *matcher) result() StepMatch {
	recPlan, curPlan := m.history.Shape, m.current.Plan
	f := StepMatch{
		JournalStep:   m.recOf,
		ProvenInputs:  m.provenInputs,
		UnsentChanged: m.unsentChanged,
		Complete:      recPlan.Rollback == curPlan.Rollback && len(recPlan.Steps) == len(curPlan.Steps),
	}

	for i, rec := range m.recOf {
		if rec < 0 {
			f.Complete = false
			continue
		}
		fact := &m.facts[rec]
		if m.unique == nil || !m.unique[i] || !fact.Known {
			continue // it was paired by its input, or has none yet
		}

		var same bool
		if s := &curPlan.Steps[i]; s.Computed {
			same = !fact.Sent || m.verifyInput(i)
		} else {
			same = m.sameInput(i, s.Input, fact.Input)
		}
		switch {
		case same:
		case fact.Sent:
			f.SentChanged = append(f.SentChanged, i)
		default:
			f.UnsentChanged = true
		}
	}
	return f
}
