package lex

import "strings"

// DGMayDiffer says that the code may be another when it is assembled. The assembler judges functions
// before go_asm.h is written, so a condition on one of its macros comes out wrong then.
var DGMayDiffer bool

// dgConditionName reads the name in an #ifdef. All macros of go_asm.h have an underscore.
func (in *Input) dgConditionName() string {
	name := in.macroName()
	ofCommand := strings.HasPrefix(name, "GOOS_") || strings.HasPrefix(name, "GOARCH_") ||
		strings.HasPrefix(name, "GOAMD64_") || strings.HasPrefix(name, "GOEXPERIMENT_")
	DGMayDiffer = DGMayDiffer || strings.Contains(name, "_") && !ofCommand
	return name
}
