package servers

// This file says what some settings make of the changes that running copies have reported.

import (
	"cmp"
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
	"github.com/distgear/distgear/internal/program/witness"
)

// An Observation says what some settings make of a place that requests were seen to change.
type Observation struct {
	Change witness.Change // the first one that names the place
	Name   string         // of the place, as the settings name it
	File   string         // of its declaration; empty if the source has no such place
	Line   int

	Outcome Outcome
	Why     string   // a clause that explains the outcome
	Lines   []string // settings with one entry each, such as "roots: main.links"; the outcome says what they are
	Do      string   // the remedy for a place that is Unshareable
}

// An Outcome classifies an Observation.
type Outcome string

// The outcomes. A plan has only the first three.
const (
	IsShared    Outcome = "shared"
	IsOwn       Outcome = "own"         // each copy keeps its own on purpose; Lines has the entry of own, if there is one
	Unshareable Outcome = "unshareable" // no setting shares it; Lines has the entry of accept that would name it
	IsAccepted  Outcome = "accepted"    // Lines has the entry of accept that names it
	IsMissing   Outcome = "missing"     // Lines has the entries that would share it
)

// IsFault reports whether the copies lose the change, and the settings do not say that they may.
func (o Observation) IsFault() bool { return o.Outcome == IsMissing || o.Outcome == Unshareable }

// observedState is the code of the finding for an Unshareable place. Only a running copy can tell that an entry of accept
// with this code is unused.
const observedState = "observed-state"

func reasonForSeen(name string) string { return "requests were seen to change " + name }

// observations returns one observation for each place. judge decides about the state, and gets it as Unshareable.
func (c *copyChecker) observations(judge func(*sighting, *Observation)) (observations []Observation) {
	for _, seen := range c.sightings {
		o := c.newObservation(seen)
		if len(seen.path) > 0 {
			if entry := c.entryThatOwns(seen); entry != "" {
				o.Outcome, o.Why, o.Do, o.Lines = IsOwn, cmp.Or(seen.whyOwn, "it is listed in own"), "", []string{"own: " + entry}
			} else if seen.whyOwn != "" {
				o.Outcome, o.Why, o.Do, o.Lines = IsOwn, seen.whyOwn, "", nil
			} else {
				judge(seen, &o)
			}
		}

		// Several ways may lead to one place, and the worst of them counts.
		i := slices.IndexFunc(observations, func(earlier Observation) bool { return earlier.Name == o.Name })
		if i < 0 {
			observations = append(observations, o)
		} else if o.IsFault() && !observations[i].IsFault() {
			observations[i] = o
		}
	}
	return observations
}

// newObservation returns the observation of a place that no setting shares.
func (c *copyChecker) newObservation(seen *sighting) Observation {
	o := Observation{Change: seen.change, Outcome: Unshareable}
	if len(seen.path) == 0 {
		last := seen.change.Path[len(seen.change.Path)-1]
		o.Name = strings.Join(slices.DeleteFunc([]string{last.Package, last.Owner, last.Name}, func(part string) bool { return part == "" }), ".")
		o.Why, o.Do = "the source has no variable or field of that name", "keep it in a package-level variable"
	} else {
		at := c.Fset.Position(seen.place().Pos())
		o.Name, o.File, o.Line = c.nameOf(seen.place()), at.Filename, at.Line
		o.Why, o.Do = "no variable that start-up makes exactly once leads to it", "keep it in a package-level variable, or in a variable of the function main"
	}
	o.Lines = []string{"accept: " + observedState + ":" + o.Name}
	return o
}

// entryThatOwns returns the entry of own that names a step on the way to a place, or "".
func (c *copyChecker) entryThatOwns(seen *sighting) string {
	for _, v := range slices.Backward(seen.path) {
		for _, entry := range c.settings.Own {
			if namesMatch(entry, v.Pkg(), c.localName(v)) {
				return entry
			}
		}
		if p := c.state.parts[v]; p != nil && p.isListed && !p.isShared {
			return p.name // the entry is a path from a root
		}
	}
	return ""
}

// sharesSeen reports whether the settings share a place.
func (c *copyChecker) sharesSeen(seen *sighting) bool {
	place := seen.place()
	if c.state.shares(place) || source.IsLocal(place) && c.locateVariable(place, true).region >= inData {
		return true
	}

	// The checker does not know all that the elements of a shared collection may be.
	for _, v := range seen.path {
		if c.state.shares(v) && isContainer(v) {
			return true
		}
	}
	return c.loopThatKeeps(seen.path[0]) != nil
}

// loopThatKeeps returns the entry of inherit that stores a goroutine's variable, or nil.
func (c *copyChecker) loopThatKeeps(v *types.Var) *listing {
	for i, l := range c.listings {
		if l.kind == duties.From && source.IsLocal(v) && source.DeclaredIn(v, c.Parents[c.EnclosingBody(l.node)]) && v.Pos() < l.node.Pos() {
			return &c.listings[i]
		}
	}
	return nil
}

// unguardedSeen returns an observed place that the rules have missed, and that may change without a shared lock, or nil.
func (c *copyChecker) unguardedSeen(assets []asset) *types.Var {
	for _, a := range assets {
		if a.seen == nil {
			continue
		}

		var isGuarded, isUnguarded bool
		for _, write := range c.accesses {
			if write.variable == a.seen && write.isWrite() && write.serving.phase != 0 {
				isSafe := write.serving.writing > 0 || write.operation == writesAtomically
				isGuarded, isUnguarded = isGuarded || isSafe, isUnguarded || !isSafe
			}
		}
		if isUnguarded || !isGuarded {
			return a.seen
		}
	}
	return nil
}

// keepSeenFromSettings lists in shared what the rules would take for a setting although it was seen to change. Without the
// entry, each later check would ask for the opposite.
func (p *planner) keepSeenFromSettings() {
	if len(p.seen) == 0 {
		return
	}

	c := p.checker()
	var keep func(setting *part, visited map[*part]bool)
	keep = func(setting *part, visited map[*part]bool) {
		if visited[setting] || !p.leadsToSeen[setting.variable] {
			return
		}
		visited[setting] = true

		inner := c.partsWithin(setting.variable)
		if len(inner) == 0 {
			p.Shared = append(p.Shared, Choice{setting.name, reasonForSeen(setting.name)})
		}
		for _, field := range inner {
			keep(field, visited)
		}
	}
	for _, setting := range c.storedSettings() {
		keep(setting, map[*part]bool{})
	}
}

// observe adds to a finished plan what it makes of each observed place.
func (p *planner) observe() {
	c := p.checker()
	p.Observed = c.observations(func(seen *sighting, o *Observation) {
		if c.sharesSeen(seen) {
			o.Outcome, o.Why, o.Do, o.Lines = IsShared, reasonForSeen(o.Name), "", nil
		}
	})

	for _, o := range p.Observed {
		if o.Outcome != Unshareable {
			continue
		}

		// The fact replaces the rules' suspicion.
		p.Findings = slices.DeleteFunc(p.Findings, func(f finding.Finding) bool { return f.Code == "private-state" && f.Name == o.Name })
		p.Findings = append(p.Findings, finding.Finding{
			File: o.File, Line: o.Line, Kind: finding.Lost, Code: observedState, Name: o.Name, Do: o.Do,
			What: reasonForSeen(o.Name) + ", and a failover loses it: " + o.Why,
		})
	}
}

// Explain says what some settings lack, given the changes that copies with these very settings have seen in their private
// memory. It therefore never returns IsShared. An error means that a name in the settings matches nothing.
func (s *Server) Explain(settings Copies, changes []witness.Change) ([]Observation, error) {
	if err := s.survey.checkNames(settings); err != nil {
		return nil, err
	}
	if len(changes) == 0 {
		return nil, nil
	}

	observing := s.survey.observing(changes)
	c := newCopyChecker(observing, observing.findRoots(settings.Roots), settings)
	return c.observations(func(seen *sighting, o *Observation) {
		if entry := c.entryThatAccepts(seen); entry != "" {
			o.Outcome, o.Why, o.Do, o.Lines = IsAccepted, "it is listed in accept", "", []string{"accept: " + entry}
		} else if setting := c.settingAmong(seen.path); setting != nil {
			o.Why, o.Do = "it counts as a setting", "take "+setting.name+" out of settings"
		} else if lines := c.linesToShare(seen); len(lines) > 0 {
			o.Outcome, o.Why, o.Do, o.Lines = IsMissing, reasonForSeen(o.Name), "", lines
		} else if c.sharesSeen(seen) {
			o.Why, o.Do = "the roots lead to other values of its type, but not to this one", "keep this value in a root too"
		}
	}), nil
}

// entryThatAccepts returns the entry of accept by which the user has agreed to lose a place, or "".
func (c *copyChecker) entryThatAccepts(seen *sighting) string {
	for _, entry := range c.settings.Accept {
		code, name, hasName := strings.Cut(entry, ":")
		isNamed := slices.ContainsFunc(seen.path, func(v *types.Var) bool { return namesMatch(name, v.Pkg(), c.localName(v)) })
		if code == observedState && !hasName || isNamed && (code == observedState || code == "lost-sessions" || strings.HasPrefix(code, "private-")) {
			return entry
		}
	}
	return ""
}

func (c *copyChecker) settingAmong(path []*types.Var) *part {
	for _, v := range path {
		if p := c.state.parts[v]; p != nil && p.isSetting {
			return p
		}
	}
	return nil
}

// linesToShare returns the settings that would share a place and its locks, or none.
func (c *copyChecker) linesToShare(seen *sighting) (lines []string) {
	var assets []asset
	for _, a := range c.allAssets(holdsState) {
		if slices.Contains(seen.path, a.variable) || c.seen[a.variable] == seen.place() {
			assets = append(assets, a)
		}
	}
	if len(assets) == 0 {
		return c.linesToInherit(seen.path[0])
	}

	guards := c.guardsOf(assets)
	isWanted := func(a asset) bool {
		return slices.Contains(guards, a.variable) || slices.ContainsFunc(assets, func(other asset) bool { return other.variable == a.variable })
	}
	p := &planner{survey: c.survey, rules: c.survey, Plan: planWith(c.settings)}
	p.Roots = nil
	for _, r := range c.roots {
		p.addRoot(r.variable, "")
		p.roots[len(p.roots)-1].name, p.Roots[len(p.Roots)-1].Name = r.name, r.name
	}

	chosen, _ := c.chooseRoots(c.roots, func(a asset) bool { return !isWanted(a) })
	for _, h := range chosen {
		p.addRoot(h.variable, "")
	}
	p.assets = slices.DeleteFunc(p.assets, func(a asset) bool { return !isWanted(a) })
	p.listShared()

	// The rules take the value for shared. The copy knows better, and has told where the value is.
	if first := seen.path[0]; len(chosen) == 0 && len(p.Shared) == len(c.settings.Shared) && c.state.parts[first] == nil && !first.IsField() && c.isSoundRoot(first) {
		p.addRoot(first, "")
	}

	for _, r := range p.Roots[len(c.roots):] {
		lines = append(lines, "roots: "+r.Name)
	}
	for _, field := range p.Shared[len(c.settings.Shared):] {
		lines = append(lines, "shared: "+field.Name)
	}
	if len(lines) == 0 || !p.checker().sharesSeen(seen) {
		return nil
	}

	if !c.settings.OneActive && p.checker().unguardedSeen([]asset{{seen: seen.place()}}) != nil {
		lines = append(lines, "active: one")
	}
	return lines
}

// planWith returns a plan with the lists that decide what is shared.
func planWith(settings Copies) *Plan {
	choices := func(names []string) (choices []Choice) {
		for _, name := range names {
			choices = append(choices, Choice{Name: name})
		}
		return choices
	}
	return &Plan{Own: choices(settings.Own), Shared: choices(settings.Shared), Settings: choices(settings.Settings)}
}

// linesToInherit returns the settings by which a successor continues the goroutine that has the variable v, or none.
func (c *copyChecker) linesToInherit(v *types.Var) (lines []string) {
	f := c.debtFinder()
	for _, d := range f.debts {
		for _, m := range d.marks {
			if m.kind != duties.From || !source.IsLocal(v) || !source.DeclaredIn(v, c.Parents[c.EnclosingBody(m.node)]) || slices.Contains(marksOf(c.listings), m) {
				continue
			}
			if b := f.bequestBy(d, m); b.objection == nil {
				for _, e := range b.entries {
					lines = append(lines, "inherit: "+e.Name)
				}
			}
		}
	}
	if len(lines) > 0 && !c.settings.OneActive {
		lines = append(lines, "active: one")
	}
	return lines
}
