package staticdata

// This file collects what reflectdata/distgear_copies.go lists by name.

import (
	"sync"

	"cmd/compile/internal/ir"
)

var (
	// DGLiteralNames has the lasting name of each function literal.
	DGLiteralNames = map[*ir.Func]string{}

	// DGVariableRoles has lasting names for the variables of closures that the compiler has made up, which it numbers.
	DGVariableRoles = map[*ir.Name]string{}

	// DGLocalTypes has the lasting names of the types that functions declare, by the names of their symbols.
	DGLocalTypes = map[string]string{}

	// DGConstants has a line for each trait of each constant of a named type.
	DGConstants string

	// DGFunctionValues is the set of the *ir.Name that are used as values, and have no variables.
	DGFunctionValues sync.Map
)
