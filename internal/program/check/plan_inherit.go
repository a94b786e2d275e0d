package check

// This file plans the key inherit, and shares what inherited work needs.

import (
	"fmt"
	"go/ast"
	"go/types"
	"path/filepath"
	"slices"
	"strings"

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

// plan returns the settings for a server. It shares the tables of sessions only if that leaves no new fault.
func (s *survey) plan(command *sourcePackage) *Plan {
	best := s.planWithNeeds(command, needs{})

	n := best.needs
	for _, f := range best.Findings {
		if f.Code == "lost-sessions" {
			n.sets = append(slices.Clip(n.sets), f.variable)
		}
	}
	if len(n.sets) == len(best.needs.sets) {
		return best.Plan
	}

	shared := s.planWithNeeds(command, n)
	isNewFault := func(f Finding) bool {
		return f.IsFault() && !slices.ContainsFunc(best.Findings, func(old Finding) bool { return old.Code == f.Code && old.Name == f.Name })
	}
	if i := slices.IndexFunc(shared.Findings, isNewFault); i >= 0 {
		explainSessions(best.Findings, shared.Findings[i])
		return best.Plan
	}
	if !slices.ContainsFunc(n.sets[len(best.needs.sets):], shared.last.state.shares) {
		return best.Plan
	}
	return shared.Plan
}

// explainSessions adds to the findings about lost sessions the fault that keeps a plan from sharing them.
func explainSessions(findings []Finding, obstacle Finding) {
	remedy, _, _ := strings.Cut(obstacle.Do, "; or ")
	for i, f := range findings {
		if f.Code == "lost-sessions" {
			findings[i].What += fmt.Sprintf(". To share it would leave a fault at %s:%d: %s", filepath.Base(obstacle.File), obstacle.Line, obstacle.What)
			findings[i].Do = remedy + ", and run init again; or " + f.Do
		}
	}
}

// planWithNeeds plans again as long as the inherited work needs more to be shared.
func (s *survey) planWithNeeds(command *sourcePackage, n needs) *planner {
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
		caused := f.nodesCausedBy(f.judge(l.mark).code...)
		for _, a := range p.allAssets(holdsConnections) {
			isRemoval := func(m mutation) bool { return m.isSure && p.isRemoval(m.node) && slices.Contains(caused, m.node) }
			isRemovingCall := func(n ast.Node) bool {
				call, ok := n.(*ast.CallExpr)
				return ok && p.receiverOf(call) == a.variable && p.isRemoval(call)
			}
			if slices.Contains(n.sets, a.variable) || c.state.shares(a.variable) || l.kind == duties.Timer || p.onlyDeletesFrom(a.variable, caused) {
				continue
			}
			if slices.ContainsFunc(p.mutationsOf(a.variable), isRemoval) || slices.ContainsFunc(caused, isRemovingCall) {
				n.sets = append(n.sets, a.variable)
			}
		}

		for _, found := range f.capturesOf(l) {
			n.addRoot(f.rootOfCapture(found), fmt.Sprintf("inherited work uses it (%s), and an heir must find its own", p.where(l.node)))
		}
		if keeper := f.privateKeeperOf(l.mark); keeper != nil && (c.state.parts[keeper] != nil || !keeper.IsField() && p.isSoundRoot(keeper)) {
			n.addRoot(keeper, fmt.Sprintf("any copy must be able to stop the timer that it keeps (%s)", p.where(l.node)))
		}
	}
	return n
}

// onlyDeletesFrom reports whether some nodes name a set, and only to delete from it. A successor's empty set is then right.
func (x *index) onlyDeletesFrom(set *types.Var, nodes []ast.Node) bool {
	isNamed := false
	for _, node := range nodes {
		if selector, ok := x.parents[node].(*ast.SelectorExpr); x.variable(node) != set || ok && selector.Sel == node {
			continue
		}
		if isNamed = true; !x.isCall(x.parents[node], "delete") {
			return false
		}
	}
	return isNamed
}

// listInherited lists the debts that an heir can pay. It also lists a goroutine of the user's that is not safe, so that
// the build refuses it: to go on without that goroutine would leave its senders hanging.
func (p *planner) listInherited() {
	f := p.checker().debtFinder()
	var chosen []*bequest
	for _, d := range f.debts {
		b := f.bequestOf(d)
		if b != nil && len(b.entries) > 0 && (b.objection == nil || is[*ast.GoStmt](p.parents[d.at]) && p.isOwnCode(b.objection.at)) {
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

	var listed []entry
	for _, e := range slices.Concat(own, companions) {
		isCovered := func(other entry) bool {
			return other.mark == e.mark || other.Name == e.Name || f.includes(other.mark, e.mark)
		}
		if !slices.ContainsFunc(listed, isCovered) {
			listed = append(listed, e)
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
			return []string{fmt.Sprintf("%s (%s)", why, c.where(l.node))}
		} else if f.capturesConnection(l.mark) {
			return []string{fmt.Sprintf("inherited work keeps a connection (%s)", c.where(l.node))}
		}
	}
	return nil
}
