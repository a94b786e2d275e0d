package check

// This file has the rules for the key inherit: it reports the debts that no entry covers, and the entries that are not safe.

import (
	"cmp"
	"fmt"
	"go/ast"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/duties"
)

// RefusesBuild reports whether the finding stops `distgear build`. Settings that earlier releases could read never do.
func (f Finding) RefusesBuild() bool {
	return f.Kind == Refused && slices.Contains([]string{"late-start", "unsafe-restart", "unsafe-heir", "registration-gap"}, f.Code)
}

// A bequest is the way in which a debt passes to an heir.
type bequest struct {
	mark
	entries   []Choice   // that of the mark, and those that it needs
	objection *objection // nil if they are safe
}

// bequestOf returns the bequest for the first safe mark of a debt, or else for the first one. It returns nil if there is no mark.
func (f *debtFinder) bequestOf(d *debt) (first *bequest) {
	for _, m := range d.marks {
		b := f.bequestBy(d, m)
		if b.objection == nil {
			return b
		}
		first = cmp.Or(first, b)
	}
	return first
}

func (f *debtFinder) bequestBy(d *debt, m mark) *bequest {
	b, bridge := &bequest{mark: m, objection: f.judge(m).objection}, f.bridgeTo(d, m)
	add := func(m mark, hint ast.Node, sinces []ast.Stmt, why string) {
		entry, err := f.entryFor(m, hint, sinces, f.toChange)
		if err != nil {
			b.entries, b.objection = nil, cmp.Or(b.objection, &objection{m.node, "unsafe-heir", err.Error(), "change the statement"})
		} else if m == b.mark || len(b.entries) > 0 {
			b.entries = append(b.entries, Choice{entry.String(), why})
		}
	}

	hint := d.hint
	if m.kind == duties.From && is[*ast.CallExpr](d.at) {
		hint = f.hintOfWait(m.node)
	}
	add(m, hint, bridge.sinces, d.why)
	for _, with := range bridge.withs {
		via, _ := f.toChange.first(with.node)
		if contains(with.node, bridge.registration) {
			via = bridge.registration
		}
		add(with, via, nil, "this registration is stored together with the work of "+f.functionName(m.node))
	}
	for _, timer := range f.judge(m).timers {
		add(timer, f.parents[timer.node], nil, "an inherited goroutine waits for this timer")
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
			what = fmt.Sprintf("%s; no entry of inherit is safe, since %s (%s)", what, b.objection.reason, c.where(b.objection.at))
			remedy = b.objection.do + ", and list it in inherit; or " + remedy
		} else if b != nil {
			remedy = c.howToInherit(b) + "; or " + remedy
		}
		for _, name := range d.names {
			c.reportNamed(d.at, name, rule{Lost, d.code, remedy}, "%s", what)
		}
	}

	c.checkGhosts()
	c.checkSessions()
	c.checkCaptures()
}

func (c *copyChecker) howToInherit(b *bequest) string {
	var quoted []string
	for _, entry := range b.entries {
		quoted = append(quoted, `"`+entry.Name+`"`)
	}

	remedy := "add " + strings.Join(quoted, " and ") + " to inherit"
	if c.debtFinder().judge(b.mark).needsOne != "" && !c.settings.OneActive {
		return remedy + ", and " + setOneActive
	}
	return remedy
}

// checkListing refuses an entry that an heir cannot carry out safely.
func (c *copyChecker) checkListing(l listing) {
	f := c.debtFinder()
	refuse := func(at ast.Node, code, do, reason string) {
		c.reportNamed(at, c.functionName(l.node), rule{Refused, code, do}, `the entry "%s" of inherit (%s) is not safe: %s`, l.entry, c.where(l.node), reason)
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
	if i < 0 {
		return
	}
	l, marks := c.listings[i], marksOf(c.listings)
	bridge, b, name := f.bridgeTo(d, l.mark), f.bequestBy(d, l.mark), c.functionName(l.node)

	isMissing := func(m mark) bool { return !slices.Contains(marks, m) }
	if b.objection == nil && slices.ContainsFunc(f.judge(l.mark).timers, isMissing) {
		c.reportNamed(l.node, name, rule{Refused, "unsafe-restart", c.howToInherit(&bequest{mark: l.mark, entries: b.entries[1:]})},
			`the entry "%s" of inherit is not safe: its goroutine would wait for a timer that is not inherited`, l.entry)
	}
	if b.objection == nil && slices.ContainsFunc(bridge.withs, isMissing) {
		c.reportNamed(l.node, name, rule{Lost, "registration-gap", c.howToInherit(&bequest{mark: l.mark, entries: b.entries[1:]})},
			"a copy that is killed between the registration (%s) and this statement leaves a ghost", c.where(bridge.registration))
	}

	if bridge.gap == nil || l.since != nil && l.since.End() <= bridge.gap.Pos() {
		return
	}
	r := rule{Lost, "registration-gap", "move this statement right behind the registration"}
	if bridge.isSure {
		r.kind = Refused
	}
	if len(b.entries) > 0 && strings.Contains(b.entries[0].Name, " since ") {
		r.do = fmt.Sprintf(`replace "%s" with "%s" in inherit; or %s`, l.entry, b.entries[0].Name, r.do)
	}
	c.reportNamed(l.node, name, r, "the request may block (%s) between its registration (%s) and this statement: a copy that is killed then leaves a ghost",
		c.where(bridge.gap), c.where(bridge.registration))
}
