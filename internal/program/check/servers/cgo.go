package servers

// This file has the rules for packages with cgo. Without a C compiler, go/types knows nothing of a name such as C.x.

import (
	"cmp"
	"go/types"
	"strings"

	"github.com/distgear/distgear/internal/program/check/finding"
	"github.com/distgear/distgear/internal/program/check/source"
	"github.com/distgear/distgear/internal/woven/spine"
)

// checkPointersOfC reports what the state holds that only one copy's C can use.
func (c *copyChecker) checkPointersOfC() {
	for _, v := range c.storedVariables() {
		what := valueOfCIn(v.Type(), map[types.Type]bool{})
		switch name := c.nameOf(v); {
		case what == "":
		case c.settings.OneActive:
			c.reportVariable(v, name, finding.Lost.Rule("c-pointer", "store what it is made from, and make it again in the copy that uses it"),
				"%s holds %s, and a successor panics when it uses one of another copy's C", name, what)
		default:
			c.reportVariable(v, name, finding.Wrong.Rule("c-pointer", setOneActive+"; or copy the content to Go's memory"),
				"%s holds %s, and other copies cannot use what belongs to one copy's C", name, what)
		}
	}
}

// valueOfCIn names what t is or is a collection of, if that belongs to the C of one process, or returns "".
func valueOfCIn(t types.Type, visited map[types.Type]bool) string {
	if visited[t] {
		return ""
	}
	visited[t] = true

	if typeName(t) == "runtime/cgo.Handle" {
		return "a cgo.Handle"
	}
	if named, ok := source.Pointee(t).(*types.Named); ok && source.Is[*types.Pointer](t.Underlying()) {
		if name, isOfC := strings.CutPrefix(named.Obj().Name(), spine.PrefixOfC); isOfC {
			return "a *C." + name
		}
	}

	switch u := t.Underlying().(type) {
	case *types.Map:
		return cmp.Or(valueOfCIn(u.Key(), visited), valueOfCIn(u.Elem(), visited))
	case interface{ Elem() types.Type }:
		return valueOfCIn(u.Elem(), visited)
	}
	return ""
}
