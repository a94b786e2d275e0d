package servers

import (
	"cmp"
	"errors"
	"fmt"
	"go/types"
	"reflect"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/witness"
	"github.com/distgear/distgear/internal/woven/spine"
)

// A Plan has the settings with which a server is right as copies, as far as settings can make it so. It always
// includes shutdown: own.
type Plan struct {
	Package, Module string // the import paths of the main package and of its module

	Roots, Own, Shared, Settings, Inherit []Choice
	Hidden                                []Choice
	Join                                  Choice   // empty unless a running copy has asked for a later moment
	WhyOneActive                          []string // empty if all copies may serve

	Accepts bool // an Accept of package net was found

	Findings []finding.Finding // what Run reports with these settings, and the observed places that are Unshareable
	Observed []Observation     // one for each place that requests were seen to change
}

// A Choice is an entry of the settings, and the reason for it.
type Choice struct{ Name, Why string }

// Copies returns the plan's settings.
func (p *Plan) Copies() Copies {
	names := func(choices []Choice) (names []string) {
		for _, choice := range choices {
			names = append(names, choice.Name)
		}
		return names
	}
	return Copies{
		Roots: names(p.Roots), Own: names(p.Own), Shared: names(p.Shared), Settings: names(p.Settings), Inherit: names(p.Inherit),
		Join: p.Join.Name, OneActive: len(p.WhyOneActive) > 0, OwnShutdown: true,
	}
}

// A Server is a program that has been read, and for which plans can be made. It is not safe for concurrent use.
type Server struct {
	survey  *survey
	command *source.Package
}

// NewServer surveys the one main package of a program.
func NewServer(loaded *source.Program) (*Server, error) {
	switch commands := loaded.Commands(); len(commands) {
	case 0:
		return nil, errNoMain
	case 1:
		return &Server{surveyCommand(loaded, commands[0]), commands[0]}, nil
	}
	return nil, errors.New("the settings are those of one program, and there are several: name the server's main package")
}

// Plan chooses the settings. changes has all that copies have seen change so far, with whatever settings.
func (s *Server) Plan(changes []witness.Change) *Plan {
	return s.survey.observing(changes).plan(s.command)
}

// A planner makes a plan step by step. Each step sees the program as the rules do, with the settings so far.
type planner struct {
	*survey // in which the sets among the needs count as state
	*Plan
	rules  *survey // the one that the rules use
	needs  needs
	roots  []root
	assets []asset // those of the roots
	last   *copyChecker
}

func (s *survey) planOnce(command *source.Package, n needs) *planner {
	p := &planner{survey: s.sharing(n.sets), rules: s, needs: n, Plan: &Plan{Package: command.ImportPath, Module: command.ModulePath(), Accepts: len(s.toAccept) > 0}}
	chosen, _ := p.chooseRoots(nil, p.omissions())
	for _, h := range chosen {
		p.addRoot(h.variable, s.reasonForRoot(h))
	}
	for _, needed := range n.roots {
		if needed.variable.IsField() {
			p.Shared = append(p.Shared, Choice{p.nameOf(needed.variable), needed.why})
		} else if p.stateSoFar().parts[needed.variable] == nil {
			p.addRoot(needed.variable, needed.why)
		}
	}
	p.addRootsOfFindings()
	if len(p.Roots) > 0 && s.serveCommand != "" {
		p.Roots[0].Why += "; of several commands, one is the server" + guessedFrom(s.serveCommand)
	}

	p.listShared()
	p.listOwn()
	p.keepSeenFromSettings()
	p.listSettings()
	p.listInherited()
	p.chooseActive()
	p.listHidden()

	p.Findings = p.checker().check()
	p.observe()
	return p
}

// checker returns a new checker for the settings so far. To trace the program takes long, so a checker inherits the
// trace if only the mode and the entries of inherit have changed.
func (p *planner) checker() *copyChecker {
	settings := p.Copies()
	if last := p.last; last == nil || len(last.roots) != len(p.roots) || !reflect.DeepEqual(spineRules(last.settings), spineRules(settings)) {
		p.last = newCopyChecker(p.rules, p.roots, settings)
	}

	c := *p.last
	c.settings, c.Reporter = settings, &finding.Reporter{Files: p.Fset}
	c.listings = p.findListings(settings.Inherit)
	return &c
}

func (p *planner) addRoot(v *types.Var, why string) {
	p.roots, p.Roots = append(p.roots, root{p.nameOf(v), v}), append(p.Roots, Choice{p.nameOf(v), why})
	for _, h := range p.holders {
		if h.variable == v {
			p.assets = append(p.assets, slices.DeleteFunc(slices.Clone(h.assets), p.omissions())...)
		}
	}
}

func (s *survey) reasonForRoot(h holder) string {
	a := slices.MinFunc(h.assets, func(a, b asset) int {
		if a.role == b.role && isCollection(a.variable.Type()) != isCollection(b.variable.Type()) {
			return map[bool]int{true: -1, false: 1}[isCollection(a.variable.Type())]
		}
		return int(a.role - b.role)
	})
	return s.reasonForAsset(a, h.variable)
}

// reasonForAsset says why the copies share a variable that leads to an asset.
func (s *survey) reasonForAsset(a asset, from *types.Var) string {
	subject := "it"
	if a.variable != from {
		subject = s.nameOf(a.variable)
	}

	if seen := cmp.Or(a.seen, s.seen[a.variable]); seen != nil {
		return reasonForSeen(s.nameOf(seen))
	}

	switch a.role {
	case holdsKey:
		return fmt.Sprintf("start-up generates %s (%s), and all copies need the same%s", subject, s.Where(a.at), s.guessBehind(a))
	case holdsWork:
		return fmt.Sprintf("accepted work waits in %s (%s)", subject, s.Where(a.at))
	case guardsState:
		return subject + " guards state"
	}
	return fmt.Sprintf("serving changes %s (%s)%s", subject, s.Where(a.at), s.guessBehind(a))
}

// addRootsOfFindings adds what matters only because of the other roots: the locks of their data, and the moments from
// which their durations count.
func (p *planner) addRootsOfFindings() {
	c := p.checker()
	for _, f := range c.check() {
		why := map[string]string{"private-lock": "it guards state", "private-clock": "the state has durations since then"}[f.Code]
		if why == "" || f.Variable == nil {
			continue
		}
		for _, s := range c.suggestRoots([]*types.Var{f.Variable}) {
			if !slices.Contains(p.roots, s.root) {
				p.addRoot(s.variable, why)
			}
		}
	}
}

// stateSoFar returns the verdicts for the settings so far.
func (p *planner) stateSoFar() *state {
	return newState(newDescriber(p.origins, p.modulesOf(p.roots)), p.roots, spineRules(p.Copies()))
}

// listShared lists the fields that lead to wanted assets, and that each copy would have for itself. Each one reveals
// the verdicts behind it.
func (p *planner) listShared() {
	s := p.stateSoFar()
	for _, a := range p.assets {
		for _, v := range a.path {
			if part := s.parts[v]; a.role.isWanted() && part != nil && !part.isShared && !part.isListed {
				p.Shared = append(p.Shared, Choice{part.name, p.reasonForAsset(a, v)})
				s = p.stateSoFar()
			}
		}
	}
}

// listOwn lists the sets of connections, what describes one process, and the collections of its machinery.
func (p *planner) listOwn() {
	s := p.stateSoFar()
	list := func(v *types.Var, why string) {
		name := p.nameOf(v)
		if part := s.parts[v]; part != nil {
			name = part.name
		} else if s.shares(v) || p.checkNames(Copies{Own: []string{name}}) != nil {
			return // in data, the successor would find a nil map
		}
		if !slices.ContainsFunc(slices.Concat(p.Own, p.Roots), func(c Choice) bool { return c.Name == name }) {
			p.Own = append(p.Own, Choice{name, why})
		}
	}

	for _, a := range p.allAssets(holdsConnections) {
		if s.shares(a.variable) || p.lookupIn(a.variable) != nil {
			list(a.variable, fmt.Sprintf("the %s of clients end with their copy%s", p.connectionsIn(a.variable).tie, p.guessBehind(a)))
		}
	}
	for _, a := range p.allAssets(tracksProcess) {
		if s.shares(a.variable) || p.stageOf(a.at) == whileServing {
			list(a.variable, fmt.Sprintf("this describes one process (%s)%s", p.Where(a.at), p.guessBehind(a)))
		}
	}

	for _, part := range s.spine {
		v := part.variable
		isOnPath := slices.ContainsFunc(p.assets, func(a asset) bool { return slices.Contains(a.path, v) })
		if part.isShared && v.IsField() && !isOnPath && isCollection(v.Type()) && slices.ContainsFunc(p.structsIn(v, elementType(v.Type())), p.hasResource) {
			list(v, "the elements have sockets or files of one process")
		}
	}
}

func (p *planner) listSettings() {
	for _, part := range p.checker().storedSettings() {
		if p.generated[part.variable] != nil {
			p.Settings = append(p.Settings, Choice{part.name, "given to start-up, or else generated and shared"})
		} else if part.variable.IsField() {
			p.Settings = append(p.Settings, Choice{part.name, "only start-up sets these"})
		}
	}
}

// chooseActive lets all copies serve unless something is then wrong, or not known to be right.
func (p *planner) chooseActive() {
	var whys []string
	for _, a := range p.allAssets(holdsConnections) {
		if lookup := p.lookupIn(a.variable); lookup != nil && len(whys) == 0 {
			whys = append(whys, fmt.Sprintf("requests reach other clients through %s (%s)%s", p.nameOf(a.variable), p.Where(lookup), p.guessBehind(a)))
		}
	}

	c := p.checker()
	whys = append(whys, c.whyHeirsNeedOne()...)

	isGiven := map[string]bool{}
	if owners := c.owners(); len(owners) > 0 {
		isGiven["owner-goroutine"] = true
		whys = append(whys, fmt.Sprintf("one goroutine orders the changes that arrive on %s (%s)", p.nameOf(owners[0].channel), p.Where(owners[0].receive)))
	}
	for _, a := range p.assets {
		if a.role == guardsState && typeName(a.variable.Type()) == "sync.Once" {
			whys = append(whys, fmt.Sprintf("the first request makes a store, under %s", p.nameOf(a.variable)))
		} else if a.role == holdsState && p.stageOf(a.at) == unseen && len(whys) == 0 {
			whys = append(whys, fmt.Sprintf("the calls that change %s (%s) cannot be followed, so their locks are not known", p.nameOf(a.variable), p.Where(a.at)))
		}
	}

	for _, f := range c.check() {
		if why := whyOneActive(f); why != "" && !isGiven[f.Code] {
			isGiven[f.Code] = true
			whys = append(whys, fmt.Sprintf("%s (%s:%d)", why, f.File[strings.LastIndex(f.File, "/")+1:], f.Line))
		}
	}

	if seen := c.unguardedSeen(p.assets); seen != nil && len(whys) == 0 {
		whys = append(whys, reasonForSeen(p.nameOf(seen))+", and no shared lock is known to guard it")
	}
	for _, seen := range p.sightings {
		if len(whys) == 0 && seen.whyOwn == "" && (len(seen.path) == 0 || !c.sharesSeen(seen)) {
			whys = append(whys, reasonForSeen(c.newObservation(seen).Name)+", which no root can share")
		}
	}

	if len(whys) == 0 && len(p.roots) == 0 {
		whys = []string{"no state was found, so this is the safe choice; a server without state needs no copies"}
	}
	p.WhyOneActive = whys
}

// whyOneActive returns "" unless a finding is about all copies serving at once.
func whyOneActive(f finding.Finding) string {
	switch f.Code {
	case "owner-goroutine":
		return "one goroutine owns " + f.Name
	case "unlocked-read":
		return f.Name + " is read without its lock"
	case "unlocked-change", "private-lock":
		return f.Name + " is changed without a shared lock"
	case "private-state", "private-under-lock", "private-counter", "private-secret":
		return "no root can share " + f.Name
	case "stored-connection", "stored-resource", "stored-timer", "c-pointer":
		return f.Name + " holds what works in one process only"
	case "embedded-database":
		return f.Name + " is an embedded database"
	case "ticker":
		if f.Kind == finding.Wrong {
			return "the periodic work of " + f.Name + " must happen once"
		}
	}
	return ""
}

func spineRules(c Copies) spine.Rules {
	return spine.Rules{Own: c.Own, Shared: c.Shared, Settings: c.Settings}
}

// suggestPlan reports the roots of the plan, and what the plan leaves.
func (s *survey) suggestPlan(command *source.Package) []finding.Finding {
	plan, r := s.plan(command), &finding.Reporter{Files: s.Fset}
	for i, root := range s.findRoots(plan.Copies().Roots) {
		r.ReportNamed(root.variable, root.name, finding.Root.Rule("root", ""), "%s: %s", root.name, plan.Roots[i].Why)
	}
	return append(r.Findings, slices.DeleteFunc(plan.Findings, finding.Finding.IsVerdict)...)
}
