package servers

// This file checks the entries of statistics, and proposes some. A killed copy loses its last additions to such a
// counter, so nothing may depend on it. The rule for what an entry means is that of copies/statistics.go in the runtime.

import (
	"go/types"
	"maps"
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
	if len(c.settings.Statistics) == 0 {
		return
	}

	index := c.indexCounters(c.state)
	for _, entry := range c.settings.Statistics {
		counters := c.countersOfEntry(entry)
		if len(counters) == 0 {
			c.Findings = append(c.Findings, finding.Finding{
				Kind: finding.Unused, Code: "unused-entry", Name: entry, What: "the entry " + entry + " of statistics has no integer that the copies share",
				Do: "list the field or the struct that holds the counters by value, or take " + entry + " out of statistics",
			})
		}

		for _, v := range counters {
			if at := index.usesOf(v).decides; at != nil {
				c.reportUse(at, v, finding.Lost.Rule("deciding-statistic", "take "+entry+" out of statistics, and list only the counters that are merely reported"),
					"%s is listed in statistics, and its value decides something here: a killed copy loses its last additions, so a value can come twice, and a limit be passed", c.nameOf(v))
			}
		}
	}
}

// listStatistics lists the shared counters that are named like statistics, go up by one, and are only reported.
func (p *planner) listStatistics() {
	s := p.stateSoFar()
	index := p.indexCounters(s)
	counters := slices.SortedFunc(maps.Keys(index.operations), func(a, b *types.Var) int { return int(a.Pos() - b.Pos()) })
	counters = slices.DeleteFunc(counters, func(v *types.Var) bool { return !s.shares(v) || !slices.Contains(p.countersIn(v), v) })

	for _, v := range counters {
		if !p.namesStatistic(v, s.data[v] != nil, counters) {
			continue
		}
		if uses := index.usesOf(v); !uses.isCounted || uses.decides != nil || uses.isUnclear {
			continue
		}

		name := p.nameOf(v)
		if i := slices.IndexFunc(p.roots, func(r root) bool { return r.variable == v }); i >= 0 {
			name = p.roots[i].name
		}
		if p.checkNames(Copies{Roots: p.Copies().Roots, Statistics: []string{name}}) == nil {
			p.Statistics = append(p.Statistics, Choice{name, "a statistic that is only counted and reported" + guessedFrom(p.localName(v))})
		}
	}
}

// namesStatistic judges the name of a variable, or that of a field together with its struct's. The source cannot tell a hit from
// a vote, and a struct called stats may have both. So the name must also say what is counted.
//
// isOfMany says that the counter lies in data, such as the values of a map. It is then mostly about a customer or a post, and
// counts as a statistic only in a part of a cache, which is known by its misses.
func (p *planner) namesStatistic(v *types.Var, isOfMany bool, counters []*types.Var) bool {
	name := strings.ReplaceAll(p.localName(v), ".", "_")
	if !nameOfStatistics.fits(name) ||
		nameOfCharge.fits(name) {
		return false
	}

	hasMissesBeside := slices.ContainsFunc(counters, func(other *types.Var) bool {
		holder := strings.TrimSuffix(p.localName(other), other.Name())
		return other.Pkg() == v.Pkg() && holder+v.Name() == p.localName(v) && nameOfMiss.fits(other.Name())
	})
	if nameOfCacheEvent.fits(v.Name()) {
		return !isOfMany || hasMissesBeside
	}
	return !isOfMany && nameOfTraffic.fits(v.Name())
}
