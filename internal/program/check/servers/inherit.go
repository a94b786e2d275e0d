package servers

// This file has the rules for the key inherit: it reports the debts that no entry covers, and the entries that are not safe.

import (
	"cmp"
	"fmt"
	"go/ast"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/program/duties"
)

// A bequest is the way in which a debt passes to an heir.
type bequest struct {
	mark
	bridge    bridge
	entries   []entry    // that of the mark, and then those that it needs; none if one cannot be written
	objection *objection // nil if they are safe
}

// An entry is one that the plan may list.
type entry struct {
	Choice
	mark
	hasSince bool
}

// bequestOf returns the bequest for the first safe mark of a debt, or else for the first one. It returns nil if there is no mark.
func (f *debtFinder) bequestOf(d *debt) (first *bequest) {
	for _, m := range d.marks {
		b := f.bequestBy(d, m)
		if b.objection == nil {
			return cmp.Or(f.bequestAcrossGap(d, b), b)
		}
		first = cmp.Or(first, b)
	}
	return first
}

// bequestAcrossGap returns nil unless a deferred call needs a since that cannot be written, and the heir can instead go
// on from the statement that blocks: that finds the connection closed, and nothing before the client's stay changes the state.
func (f *debtFinder) bequestAcrossGap(d *debt, b *bequest) *bequest {
	gap := b.bridge.gap
	if b.kind != duties.Defer || gap == nil || b.hasSince() || f.Parents[gap] != f.EnclosingBody(b.node) || f.toWrite.endFrom(gap) == nil {
		return nil
	}

	for _, statement := range append([]ast.Node{gap}, f.restOf(gap)...) {
		if toStay := f.descend(statement, maxChain, f.servesClient); toStay != nil {
			across := f.bequestBy(d, mark{duties.From, gap})
			if across.objection != nil || !f.readsInLoop(toStay.end()) || f.toChange.endFrom(f.preludeOf(toStay[1:])...) != nil {
				return nil
			}
			return across
		}
		starts := slices.ContainsFunc(source.Direct(statement), func(n ast.Node) bool { return source.Is[*ast.GoStmt](n) || f.IsCall(n, "time.AfterFunc") })
		if starts || !source.Is[*ast.DeferStmt](statement) && f.toChange.endFrom(statement) != nil {
			return nil
		}
	}
	return nil
}

func (b *bequest) hasSince() bool { return len(b.entries) > 0 && b.entries[0].hasSince }

// A passing is one of the ways to pass a debt on.
type passing struct {
	*debt
	mark
}

// bequestBy returns the bequest for one mark of a debt. It keeps its results, since each step of a plan asks for them.
func (f *debtFinder) bequestBy(d *debt, m mark) *bequest {
	if known := f.bequests[passing{d, m}]; known != nil {
		return known
	}
	v, bridge := f.judge(m), f.bridgeTo(d, m)
	b := &bequest{mark: m, bridge: bridge, objection: v.objection}
	f.bequests[passing{d, m}] = b

	add := func(m mark, hint ast.Node, sinces []ast.Stmt, why string) {
		written, err := f.entryFor(m, hint, sinces)
		if err != nil {
			b.entries, b.objection = nil, cmp.Or(b.objection, &objection{m.node, "unsafe-heir", err.Error(), "change the statement"})
		} else if m == b.mark || len(b.entries) > 0 {
			b.entries = append(b.entries, entry{Choice{written.String(), why}, m, written.Since != ""})
		}
	}

	hint := d.hint
	if m.kind == duties.From && m.node != d.at {
		hint = f.hintOfWait(m.node)
	}
	add(m, hint, bridge.sinces, d.why)
	for _, with := range bridge.withs {
		add(with, bridge.registration, nil, "this is stored together with the inherited work of "+f.functionName(m.node))
	}
	for _, timer := range v.timers {
		add(timer, f.Parents[timer.node], nil, "inherited work waits for this timer")
	}
	for _, stop := range v.stops {
		add(stop, nil, nil, "this call ends inherited work")
	}
	return b
}

// covers reports whether some marks pass a debt on.
func (f *debtFinder) covers(marks []mark, d *debt) bool {
	return slices.ContainsFunc(marks, func(listed mark) bool {
		return slices.Contains(d.marks, listed) || slices.ContainsFunc(d.marks, func(m mark) bool { return f.includes(listed, m) })
	})
}

func marksOf(listings []listing) (marks []mark) {
	for _, l := range listings {
		marks = append(marks, l.mark)
	}
	return marks
}

// checkDebts reports what a copy has promised to do to the state, and no other copy does if it ends first.
func (c *copyChecker) checkDebts() {
	f := c.debtFinder()
	for _, l := range c.listings {
		c.checkListing(l)
	}

	for _, d := range f.debts {
		if f.covers(marksOf(c.listings), d) {
			c.checkCompanions(d)
			continue
		}

		what, remedy := d.what, d.otherwise
		if remedy == "" {
			remedy = c.adviceForGhosts(d.variable)
		}
		if b := f.bequestOf(d); b != nil && b.objection != nil {
			what = fmt.Sprintf("%s; no entry of inherit is safe, since %s (%s)", what, b.objection.reason, c.Where(b.objection.at))
			remedy = b.objection.do + ", and list it in inherit; or " + remedy
		} else if b != nil {
			remedy = c.howToInherit(b.entries) + "; or " + remedy
		}
		for _, name := range d.names {
			c.ReportNamed(d.at, name, finding.Lost.Rule(d.code, remedy), "%s", what)
		}
	}

	c.checkGhosts()
	c.checkSessions()
	c.checkCaptures()
}

// howToInherit names those of some entries that the settings lack.
func (c *copyChecker) howToInherit(entries []entry) string {
	var quoted []string
	needsOne := false
	for _, e := range entries {
		if !slices.Contains(marksOf(c.listings), e.mark) {
			quoted, needsOne = append(quoted, `"`+e.Name+`"`), needsOne || c.debtFinder().judge(e.mark).needsOne != ""
		}
	}

	remedy := "add " + strings.Join(quoted, " and ") + " to inherit"
	if needsOne && !c.settings.OneActive {
		return remedy + ", and " + setOneActive
	}
	return remedy
}

// nameOfMark returns the name under which accept knows the findings about a mark: that of the function which the heir runs.
func (f *debtFinder) nameOfMark(m mark) string {
	if code := f.judge(m).code; source.Is[*ast.GoStmt](m.node) && len(code) > 0 {
		return f.functionName(code[0])
	}
	return f.functionName(m.node)
}

// checkListing refuses an entry that an heir cannot carry out safely.
func (c *copyChecker) checkListing(l listing) {
	f := c.debtFinder()
	refuse := func(at ast.Node, code, do, reason string) {
		c.ReportNamed(at, f.nameOfMark(l.mark), finding.Refused.Rule(code, do), `the entry "%s" of inherit (%s) is not safe: %s`, l.entry, c.Where(l.node), reason)
		c.Findings[len(c.Findings)-1].IsInOwnCode = c.isOwnCode(at)
	}
	const orRemove = "; or take the entry out, and accept what is then lost"

	outer := slices.IndexFunc(c.listings, func(other listing) bool { return l.kind != duties.Timer && f.includes(other.mark, l.mark) })
	switch v := f.judge(l.mark); {
	case outer >= 0:
		refuse(l.node, "unsafe-heir", "take the entry out", fmt.Sprintf(`it would run twice, since "%s" runs this statement too`, c.listings[outer].entry))
	case v.objection != nil:
		refuse(v.objection.at, v.objection.code, v.objection.do+orRemove, v.objection.reason)
	case v.needsOne != "" && !c.settings.OneActive:
		refuse(l.node, "unsafe-heir", setOneActive, v.needsOne+", which needs one active copy")
	}
}

// checkCompanions reports the entries that a covered debt needs beside its own, and that the settings lack.
func (c *copyChecker) checkCompanions(d *debt) {
	f := c.debtFinder()
	i := slices.IndexFunc(c.listings, func(l listing) bool { return slices.Contains(d.marks, l.mark) })
	marks := marksOf(c.listings)
	if i < 0 || slices.ContainsFunc(marks, func(outer mark) bool { return f.includes(outer, c.listings[i].mark) }) {
		return
	}
	l := c.listings[i]
	b, name := f.bequestBy(d, l.mark), f.nameOfMark(l.mark)
	bridge := b.bridge

	isMissing := func(m mark) bool { return !f.covers(marks, &debt{marks: []mark{m}}) }
	if b.objection == nil && slices.ContainsFunc(f.judge(l.mark).timers, isMissing) {
		c.ReportNamed(l.node, name, finding.Refused.Rule("unsafe-restart", c.howToInherit(b.entries)),
			`the entry "%s" of inherit is not safe: its goroutine would wait for a timer that is not inherited`, l.entry)
	}
	if j := slices.IndexFunc(f.judge(l.mark).stops, isMissing); b.objection == nil && j >= 0 {
		c.ReportNamed(f.judge(l.mark).stops[j].node, name, finding.Lost.Rule("deferred-removal", c.howToInherit(b.entries)),
			`if its copy is killed, this deferred call does not run, and the work of "%s" continues without it`, l.entry)
	}
	if b.objection == nil && slices.ContainsFunc(bridge.withs, isMissing) {
		c.ReportNamed(l.node, name, finding.Lost.Rule("registration-gap", c.howToInherit(b.entries)),
			"a copy that is killed between the registration (%s) and this statement leaves a stale entry", c.Where(bridge.registration))
	}

	if bridge.gap == nil || l.since != nil && l.since.End() <= bridge.gap.Pos() {
		return
	}
	r := finding.Lost.Rule("registration-gap", "move this statement directly after the registration")
	if l.kind.IsPosition() {
		r.Do = "undo the registration in a deferred call directly after it, and list that call in inherit"
	}
	if bridge.isSure {
		r.Kind = finding.Refused
	}
	if b.hasSince() {
		r.Do = fmt.Sprintf(`replace "%s" with "%s" in inherit; or %s`, l.entry, b.entries[0].Name, r.Do)
	}
	c.ReportNamed(l.node, name, r, "the request may block (%s) between its registration (%s) and this statement: a copy that is killed then leaves a stale entry",
		c.Where(bridge.gap), c.Where(bridge.registration))
}
