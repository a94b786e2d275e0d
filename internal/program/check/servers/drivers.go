package servers

import (
	"go/ast"
	"go/types"

	"github.com/distgear/distgear/internal/program/check/source"
)

// embeddedDriverOf names the embedded database that a call of package sql may use although it does not name it. A
// program may register such a driver under a name of its own, or take the name from its configuration.
func (c *copyChecker) embeddedDriverOf(call *ast.CallExpr) string {
	driverIn := func(registration *ast.CallExpr) string {
		if len(registration.Args) != 2 {
			return ""
		}
		driver, ok := source.Pointee(c.TypeOf(registration.Args[1])).(*types.Named)
		if !ok || driver.Obj().Pkg() == nil || !isDatabase(driver.Obj().Pkg().Path()) {
			return ""
		}
		return driver.Obj().Pkg().Name()
	}

	switch {
	case c.IsCall(call, "database/sql.Register"):
		return driverIn(call)
	case c.IsCall(call, "database/sql.Open") && c.Info.Types[call.Args[0]].Value == nil:
		for _, registration := range c.Calls[c.Object(call.Fun).Pkg().Scope().Lookup("Register")] {
			if name := driverIn(registration); name != "" {
				return name
			}
		}
	}
	return ""
}
