package servers

// This file plans the key inherit, and shares what inherited work needs.

import (
	"fmt"
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
)

// needs has what a plan shares only because work is inherited.
type needs struct {
	sets  []*types.Var // sets of connections and tables of sessions, which would otherwise be in own
	roots []need       // objects of start-up that closures capture, and the variables and fields that keep timers
}

type need struct {
	variable *types.Var
	why      string
}

func (n *needs) addRoot(v *types.Var, why string) {
	if v != nil && !slices.ContainsFunc(n.roots, func(other need) bool { return other.variable == v }) {
		n.roots = append(n.roots, need{v, why})
	}
}

// maxPlans bounds how often a plan is made again because it has shown further needs.
const maxPlans = 3

// maxSessionTables bounds the tables that are tried one by one, since each needs plans of its own.
const maxSessionTables = 4

// plan returns the settings for a server. It shares the tables of sessions as far as that leaves no new fault.
func (s *survey) plan(command *source.Package) *Plan {
	best := s.planWithNeeds(command, needs{})

	var tables []*types.Var
	for _, f := range best.Findings {
		if f.Code == "lost-sessions" {
			tables = append(tables, f.Variable)
		}
	}
	if len(tables) == 0 {
		return best.Plan
	}

	if shared := best.withTables(command, tables...); shared != best || len(tables) == 1 || len(tables) > maxSessionTables {
		return shared.Plan
	}
	for _, table := range tables {
		best = best.withTables(command, table)
	}
	return best.Plan
}

// withTables returns a planner that also shares some tables of sessions, or p itself if that would be worse. A ghost
// after a death at one moment is better than to lose all sessions in each upgrade. So is the refusal of a goroutine that
// the user can make safe.
func (p *planner) withTables(command *source.Package, tables ...*types.Var) *planner {
	shared := p.rules.planWithNeeds(command, needs{slices.Concat(p.needs.sets, tables), p.needs.roots})
	isWorse := func(f finding.Finding) bool {
		// A narrow plan follows one that has lost the tables, and has failed.
		if p.isNarrow {
			return f.RefusesBuild()
		}

		isOld := slices.ContainsFunc(p.Findings, func(old finding.Finding) bool { return old.Code == f.Code && old.Name == f.Name })
		isForUserToMend := f.Code == "unsafe-restart" && f.IsInOwnCode
		return f.IsFault() && !isOld && !isForUserToMend && (f.Code != "registration-gap" || f.Kind != finding.Lost)
	}
	if i := slices.IndexFunc(shared.Findings, isWorse); i >= 0 {
		if len(tables) == 1 || len(tables) > maxSessionTables {
			explainSessions(p.Findings, tables, shared.Findings[i])
		}
		return p
	}
	if !slices.ContainsFunc(tables, shared.last.state.shares) {
		return p
	}
	return shared
}

// explainSessions adds to the findings about lost sessions the fault that keeps a plan from sharing them.
func explainSessions(findings []finding.Finding, tables []*types.Var, obstacle finding.Finding) {
	remedy, _, _ := strings.Cut(obstacle.Do, "; or ")
	for i, f := range findings {
		if f.Code == "lost-sessions" && slices.Contains(tables, f.Variable) {
			findings[i].What += fmt.Sprintf(". Sharing it would leave a problem at %s:%d: %s", filepath.Base(obstacle.File), obstacle.Line, obstacle.What)
			findings[i].Do = remedy + ", and run init again; or " + f.Do
		}
	}
}

// planWithNeeds plans again as long as the inherited work needs more to be shared.
func (s *survey) planWithNeeds(command *source.Package, n needs) *planner {
	p := s.planOnce(command, n)
	for range maxPlans - 1 {
		more := p.furtherNeeds()
		if len(more.sets) == len(p.needs.sets) && len(more.roots) == len(p.needs.roots) {
			break
		}
		p = s.planOnce(command, more)
	}
	return p
}

// furtherNeeds adds to the planner's needs. A hang-up that changes the state often tests first whether its client is in
// a set, and would not find it in the heir's own.
func (p *planner) furtherNeeds() needs {
	n, c := needs{slices.Clone(p.needs.sets), slices.Clone(p.needs.roots)}, p.checker()
	f := c.debtFinder()
	for _, l := range c.listings {
		var caused []ast.Node
		for _, code := range f.codeCausedBy(f.judge(l.mark).code...) {
			caused = append(caused, source.Direct(code)...)
		}
		for _, a := range p.allAssets(holdsConnections) {
			isNew := !slices.Contains(n.sets, a.variable) && !c.state.shares(a.variable)
			if isNew && l.kind != duties.Timer && p.dependsOnEntry(caused, a.variable) {
				n.sets = append(n.sets, a.variable)
			}
		}

		for _, found := range f.capturesOf(l) {
			n.addRoot(f.rootOfCapture(found), fmt.Sprintf("inherited work uses it (%s), and a successor must find its own", p.Where(l.node)))
		}
		if keeper := f.privateKeeperOf(l.mark); keeper != nil && (c.state.parts[keeper] != nil || !keeper.IsField() && p.isSoundRoot(keeper)) {
			n.addRoot(keeper, fmt.Sprintf("any copy must be able to stop the timer that it keeps (%s)", p.Where(l.node)))
		}
	}
	return n
}

// dependsOnEntry reports whether some nodes remove an entry from a set, and also ask whether it is there, or how many are.
func (s *survey) dependsOnEntry(nodes []ast.Node, set *types.Var) bool {
	removes := slices.ContainsFunc(s.mutationsOf(set), func(m mutation) bool { return m.isSure && s.isRemoval(m.node) && slices.Contains(nodes, m.node) })
	asks := false
	for _, node := range nodes {
		switch node := node.(type) {
		case *ast.IndexExpr:
			asks = asks || s.Variable(node.X) == set && !slices.Contains(s.Targets(s.Parents[node]), ast.Expr(node))
		case *ast.RangeStmt:
			asks = asks || s.Variable(node.X) == set && slices.ContainsFunc(source.Direct(node), s.isRemoval)
		case *ast.CallExpr:
			isUsed := !source.Is[*ast.ExprStmt](s.Parents[node])
			if s.ReceiverOf(node) == set {
				removes, asks = removes || s.isRemoval(node), asks || isUsed
			} else if len(node.Args) > 0 && s.Variable(node.Args[0]) == set {
				asks = asks || s.IsCall(node, "len") || source.HasPrefix(s.CalleeName(node), "slices.Index", "slices.Contains")
			}
		}
	}
	return removes && asks
}

// listInherited lists the debts that an heir can pay. It also lists a goroutine of the user's that is not safe, so that
// the build refuses it: to go on without that goroutine would leave its senders hanging.
func (p *planner) listInherited() {
	f := p.checker().debtFinder()
	var chosen []*bequest
	for _, d := range f.debts {
		b := f.bequestOf(d)
		if b == nil || len(b.entries) == 0 {
			continue
		}
		if b.objection == nil || !p.isNarrow && source.Is[*ast.GoStmt](p.Parents[d.at]) && p.isOwnCode(b.objection.at) {
			chosen = append(chosen, b)
		}
	}

	// A statement may be both a debt and the companion of another. Its own entry has the better word, and perhaps a since.
	var own, companions []entry
	for _, b := range chosen {
		if !slices.ContainsFunc(chosen, func(outer *bequest) bool { return f.includes(outer.mark, b.mark) }) {
			own, companions = append(own, b.entries[0]), append(companions, b.entries[1:]...)
		}
	}

	// Statements that are alike may ask for one entry with since and one without. The former serves them all, so it comes first.
	bridged := slices.DeleteFunc(slices.Clone(own), func(e entry) bool { return !e.hasSince })
	var listed []entry
	var listings []listing
	for _, e := range slices.Concat(bridged, own, companions) {
		isCovered := func(other entry) bool {
			return other.mark == e.mark || other.Name == e.Name || f.includes(other.mark, e.mark)
		}
		meant := p.findListings([]string{e.Name})
		isRefused := slices.ContainsFunc(meant, func(l listing) bool { return slices.ContainsFunc(listings, l.contradicts) })
		if !isRefused && !slices.ContainsFunc(listed, isCovered) {
			listed, listings = append(listed, e), append(listings, meant...)
		}
	}
	slices.SortStableFunc(listed, func(a, b entry) int { return int(a.node.Pos() - b.node.Pos()) })
	for _, e := range listed {
		p.Inherit = append(p.Inherit, e.Choice)
	}
}

// whyHeirsNeedOne returns the first reason for one active copy that the entries of inherit give, if there is any.
func (c *copyChecker) whyHeirsNeedOne() []string {
	f := c.debtFinder()
	for _, l := range c.listings {
		if why := f.judge(l.mark).needsOne; why != "" {
			return []string{fmt.Sprintf("%s (%s)", why, c.Where(l.node))}
		} else if f.capturesConnection(l.mark) {
			return []string{fmt.Sprintf("inherited work keeps a connection (%s)", c.Where(l.node))}
		}
	}
	return nil
}
