package servers

// This file checks the entries of statistics. A killed copy loses its last additions to such a counter, so nothing may
// depend on it. The rule for what an entry means is that of copies/statistics.go in the runtime.
//
// A plan lists none: only names could tell a hit from a vote, and a wrong guess loses data.

import (
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
)

// countersIn returns v if it is a counter or an array of them, and otherwise the counters of the struct that it holds.
func (s *server) countersIn(v *types.Var) (counters []*types.Var) {
	t := types.Unalias(v.Type())
	for source.Is[*types.Array](t.Underlying()) {
		t = types.Unalias(t.Underlying().(*types.Array).Elem())
	}

	switch u := t.Underlying().(type) {
	case *types.Basic:
		if u.Info()&types.IsInteger != 0 && !slices.Contains([]types.BasicKind{types.Int8, types.Int16, types.Uint8, types.Uint16}, u.Kind()) {
			return []*types.Var{v}
		}
	case *types.Struct:
		if source.HasPrefix(typeName(t), "sync/atomic.Int", "sync/atomic.Uint") {
			return []*types.Var{v}
		}
		if named, ok := t.(*types.Named); !ok || !s.IsStandard(named.Obj()) {
			for field := range u.Fields() {
				counters = append(counters, s.countersIn(field.Origin())...)
			}
		}
	}
	return counters
}

// countersOfEntry returns the shared counters that an entry of statistics means.
func (c *copyChecker) countersOfEntry(entry string) (counters []*types.Var) {
	for _, v := range c.storedVariables() {
		if v.IsField() && v.Pkg() != nil && (namesMatch(entry, v.Pkg(), c.localName(v)) || namesMatch(entry+"."+v.Name(), v.Pkg(), c.localName(v))) {
			counters = append(counters, c.countersIn(v)...)
		}
	}
	for _, r := range c.roots {
		if v := r.follow(entry); v != nil && len(counters) == 0 {
			counters = c.countersIn(v)
		}
	}
	return slices.DeleteFunc(counters, func(v *types.Var) bool { return !c.state.shares(v) })
}

// follow returns the root or the field that a name means, or nil. It goes only through structs whose types have no name.
func (r root) follow(name string) *types.Var {
	path, isOfRoot := strings.CutPrefix(name+".", r.name+".")
	v := r.variable
	for isOfRoot && path != "" {
		step, rest, _ := strings.Cut(path, ".")
		within, isBare := types.Unalias(v.Type()).(*types.Struct)
		if !isBare {
			return nil
		}

		fields := slices.Collect(within.Fields())
		i := slices.IndexFunc(fields, func(field *types.Var) bool { return field.Name() == step })
		if i < 0 {
			return nil
		}
		v, path = fields[i], rest
	}

	if !isOfRoot {
		return nil
	}
	return v
}

// checkStatistics reports the entries without a counter, and the counters that decide something.
func (c *copyChecker) checkStatistics() {
	for _, entry := range c.settings.Statistics {
		counters := c.countersOfEntry(entry)
		if len(counters) == 0 {
			c.Findings = append(c.Findings, finding.Finding{
				Kind: finding.Unused, Code: "unused-entry", Name: entry, What: "the entry " + entry + " of statistics has no integer that the copies share",
				Do: "list the field or the struct that holds the counters by value, or take " + entry + " out of statistics",
			})
		}

		for _, v := range counters {
			if at := c.decisionBy(v); at != nil {
				c.reportUse(at, v, finding.Lost.Rule("deciding-statistic", "take "+entry+" out of statistics, and list only the counters that are merely reported"),
					"%s is listed in statistics, and its value decides something here: a killed copy loses its last additions, so a value can come twice, and a limit be passed", c.nameOf(v))
			}
		}
	}
}
