package servers

// This file plans for a server whose full plan has failed. The rules take all code that may run for code that does, so in
// a program with several modes they share the machinery of the modes that are switched off.

import (
	"go/types"
	"slices"

	"github.com/distgear/distgear/internal/program/witness"
)

// NarrowPlan is Plan with only the state that was seen to change, its locks, and the keys that start-up generates. It lists
// no work that an heir cannot do. What it leaves out is among its findings.
func (s *Server) NarrowPlan(changes []witness.Change) *Plan {
	narrow := *s.survey.observing(changes)
	narrow.isNarrow = true
	return narrow.plan(s.command)
}

// RuleOut keeps later plans from choosing a root that start-up was seen not to make.
func (s *Server) RuleOut(root string) { s.survey.unmade = append(s.survey.unmade, root) }

// omissions returns what reports whether a plan leaves an asset private.
func (s *survey) omissions() func(asset) bool {
	if !s.isNarrow {
		return func(asset) bool { return false }
	}

	isKept := func(a asset) bool { return a.role == holdsKey || s.leadsToSeen[a.variable] }
	var guards []*types.Var
	for _, h := range s.holders {
		guards = append(guards, s.guardsOf(slices.DeleteFunc(slices.Clone(h.assets), func(a asset) bool { return !isKept(a) }))...)
	}
	return func(a asset) bool {
		return a.role.isWanted() && !isKept(a) && !slices.Contains(guards, a.variable)
	}
}
