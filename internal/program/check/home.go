package check

import (
	"go/ast"
	"slices"
	"strings"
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
		places = append(places, c.where(s.node))
	}
	slices.Sort(places)
	return "list " + strings.Join(slices.Compact(places), ", ") + " in the setting home"
}

// freeStartsBefore returns the go statements on the ways from main to node that the setting home does not list, and
// reports whether all those ways are known. depth counts the calls that have been followed.
func (c *checker) freeStartsBefore(node ast.Node, depth int) (free []start, isTraced bool) {
	const maxDepth = 4 // bounds the search

	owner := c.parents[c.enclosingBody(node)]
	i := slices.IndexFunc(c.starts, func(s start) bool { return s.node == c.parents[node] && is[*ast.GoStmt](s.node) })
	if i < 0 {
		i = slices.IndexFunc(c.starts, func(s start) bool { return ast.Unparen(s.function) == owner })
	}
	if i >= 0 {
		free, isTraced = c.freeStartsBefore(c.starts[i].node, depth)
		if _, isListed := c.matchingEntry(c.starts[i], c.home); !isListed {
			free = append(free, c.starts[i])
		}
		return free, isTraced
	}
	if is[*ast.FuncLit](owner) {
		return nil, false
	}

	function := c.declaration(node)
	if owner == nil || fullName(function) == "main.main" || fullName(function) == packageName(function.Pkg())+".init" {
		return nil, true
	}
	if depth == maxDepth {
		return nil, false
	}
	for _, call := range c.calls[function] {
		before, ok := c.freeStartsBefore(call, depth+1)
		if !ok {
			return nil, false
		}
		free = append(free, before...)
	}
	return free, len(c.calls[function]) > 0
}
