package programs

import (
	"go/ast"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// runsOnlyAtHome reports whether only main and the initialisation of packages lead to node, by calls and by go
// statements that the setting home lists.
func (c *checker) runsOnlyAtHome(node ast.Node) bool {
	free, isTraced := c.freeStartsBefore(node, 0)
	return isTraced && len(free) == 0
}

// howToKeepAtHome returns the advice that makes node run only at home. A listed goroutine stays where it is started,
// so the advice names the go statements of its ancestors too.
func (c *checker) howToKeepAtHome(node ast.Node) string {
	free, isTraced := c.freeStartsBefore(node, 0)
	if !isTraced {
		return "list the go statements that reach this line in the setting home"
	}

	var places []string
	for _, s := range free {
		places = append(places, c.Where(s.Node))
	}
	slices.Sort(places)
	return "list " + strings.Join(slices.Compact(places), ", ") + " in the setting home"
}

// freeStartsBefore returns the go statements on the ways from main to node that the setting home does not list, and
// reports whether all those ways are known. depth counts the calls that have been followed.
func (c *checker) freeStartsBefore(node ast.Node, depth int) (free []source.Start, isTraced bool) {
	const maxDepth = 4 // bounds the search

	owner := c.Parents[c.EnclosingBody(node)]
	i := slices.IndexFunc(c.Starts, func(s source.Start) bool { return s.Node == c.Parents[node] && source.Is[*ast.GoStmt](s.Node) })
	if i < 0 {
		i = slices.IndexFunc(c.Starts, func(s source.Start) bool { return ast.Unparen(s.Function) == owner })
	}
	if i >= 0 {
		free, isTraced = c.freeStartsBefore(c.Starts[i].Node, depth)
		if _, isListed := c.matchingEntry(c.Starts[i], c.home); !isListed {
			free = append(free, c.Starts[i])
		}
		return free, isTraced
	}
	if source.Is[*ast.FuncLit](owner) {
		return nil, false
	}

	function := c.Declaration(node)
	if owner == nil || source.FullName(function) == "main.main" || source.FullName(function) == source.PackageName(function.Pkg())+".init" {
		return nil, true
	}
	if depth == maxDepth {
		return nil, false
	}
	for _, call := range c.Calls[function] {
		before, ok := c.freeStartsBefore(call, depth+1)
		if !ok {
			return nil, false
		}
		free = append(free, before...)
	}
	return free, len(c.Calls[function]) > 0
}
