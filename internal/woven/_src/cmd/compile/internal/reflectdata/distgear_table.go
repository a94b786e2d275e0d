package reflectdata

// This file writes the table that describes a package to the runtime.

import (
	"cmp"
	"slices"
	"strings"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/objw"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/typecheck"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
	"cmd/internal/objabi"
	"cmd/internal/src"
)

// The kinds of references, as in runtime.DGReference.
const (
	referenceFrom = iota
	referenceTo
	referenceNamedByAssembly
	referenceUnseen
	referenceText
	referenceRoot
	referencePointer
	referenceInterface
	referenceFunction
	referenceDictionary
	referenceType
	referenceConstants
	referenceLocals
	referenceC
)

type variable struct {
	symbol, typ *obj.LSym
	size        int64
}

type reference struct {
	kind   uint64
	symbol *obj.LSym
}

// assigned holds the variables of other packages that this one assigns to.
var assigned []variable

// DGTable returns the symbol of the package's runtime.DGPackage, or nil if it needs none.
func DGTable() *obj.LSym {
	if !sharesVariables() && !namesItsValues() {
		return nil
	}
	return typecheck.Lookup(".distgear").Linksym()
}

// DGNoteAssignment records that the package assigns to target.
func DGNoteAssignment(target ir.Node) {
	if !ofProgram() || ir.IsBlank(target) {
		return
	}
	name, ok := ir.OuterValue(target).(*ir.Name)
	if ok && name.Class == ir.PEXTERN && name.Sym().Pkg != types.LocalPkg && name.Sym().Pkg.Path != "runtime" && types.IsExported(name.Sym().Name) {
		assigned = append(assigned, variable{name.Linksym(), TypeLinksym(name.Type()), name.Type().Size()})
	}
}

// DGWriteTable fills the symbol that DGTable returns. Its addresses are weak, so that the linker still
// drops what the program does not use.
func DGWriteTable() {
	table := DGTable()
	if table == nil {
		return
	}

	variables := append(sharedVariables(), assigned...)
	var references []reference
	var program uint64
	if ofProgram() {
		refusePlugins()
		program, references = 1, slices.Concat(referencesOfC(table), unseenReferences(table), constantReferences(table), namedReferences(), referencesOfLocals(), codeReferences())
	} else {
		references = append(libraryReferences(), namedReferences()...)
	}

	at := objw.Uintptr(table, 0, program)
	at = objw.Uintptr(table, at, uint64(len(variables)))
	at = objw.Uintptr(table, at, uint64(len(references)))
	for _, v := range variables {
		at = objw.SymPtrWeak(table, at, v.symbol, 0)
		at = objw.Uintptr(table, at, uint64(v.size))
		if v.typ != nil {
			at = objw.SymPtr(table, at, v.typ, 0)
		} else {
			at = objw.Uintptr(table, at, 0)
		}
		at = objw.SymPtr(table, at, staticdata.StringSym(src.NoXPos, v.symbol.Name), 0)
		at = objw.Uintptr(table, at, uint64(len(v.symbol.Name)))
	}
	for _, r := range references {
		at = objw.Uintptr(table, at, r.kind)
		if r.kind == referenceText {
			at = objw.SymPtr(table, at, r.symbol, 0)
		} else {
			at = objw.SymPtrWeak(table, at, r.symbol, 0)
		}
	}
	objw.Global(table, int32(at), obj.RODATA|obj.NOPTR)
}

func refusePlugins() {
	for _, imported := range typecheck.Target.Imports {
		if imported.Path == "plugin" {
			base.ErrorfAt(src.NoXPos, 0, "distgear: package %s imports plugin, and code that one process loads does not exist in the others", base.Ctxt.Pkgpath)
			base.ErrorExit()
		}
	}
}

func sharesVariables() bool {
	_, listed := sharedInLibrary[base.Ctxt.Pkgpath]
	return listed || ofProgram()
}

// sharedVariables returns the package's shared variables, and the objects that the compiler has
// laid out for their initial values.
func sharedVariables() (variables []variable) {
	if !sharesVariables() {
		return nil
	}

	symbols := base.Ctxt.Data
	if names := sharedInLibrary[base.Ctxt.Pkgpath]; len(names) > 0 {
		symbols = withInitialValues(names)
	}
	for _, s := range symbols {
		if isVariable(s) {
			variables = append(variables, variable{s, s.Gotype, s.Size})
		}
	}
	return variables
}

func withInitialValues(names []string) (symbols []*obj.LSym) {
	for _, name := range names {
		s := typecheck.Lookup(name).Linksym()
		if !isVariable(s) {
			base.ErrorfAt(src.NoXPos, 0, "distgear: this release of Go is not supported: var %s not found", s.Name)
			base.ErrorExit()
		}
		symbols = append(symbols, s)
	}

	for i := 0; i < len(symbols); i++ {
		for _, r := range symbols[i].R {
			if r.Sym != nil && strings.Contains(r.Sym.Name, "..stmp_") && !slices.Contains(symbols, r.Sym) {
				symbols = append(symbols, r.Sym)
			}
		}
	}
	return symbols
}

func isVariable(s *obj.LSym) bool {
	switch s.Type {
	case objabi.SDATA, objabi.SNOPTRDATA, objabi.SBSS, objabi.SNOPTRBSS, objabi.SCOVERAGE_COUNTER:
	default:
		return false
	}

	// Of what the compiler names itself only initial values count: the caches of type switches,
	// for one, belong to a process.
	if strings.Contains(s.Name, "..") {
		return s.Size > 0 && (strings.Contains(s.Name, "..stmp_") || strings.Contains(s.Name, "..gobytes."))
	}
	return s.Size > 0 && s.Gotype != nil && !isBorrowedByCgo(s.Name)
}

// unseenReferences lists what no barrier can watch. The table itself stands for the package.
func unseenReferences(table *obj.LSym) (references []reference) {
	for _, v := range staticdata.DGNamedByAssembly {
		references = append(references, reference{referenceNamedByAssembly, v})
	}
	for _, found := range staticdata.DGFindings() {
		reason := staticdata.StringSym(src.NoXPos, found.Reason+"\x00")
		references = append(references, reference{referenceUnseen, cmp.Or(found.Function, table)}, reference{referenceText, reason})
	}
	return references
}

// codeReferences lists each function, followed by the functions and variables that its code names.
func codeReferences() (references []reference) {
	for _, function := range base.Ctxt.Text {
		references = append(references, reference{referenceFrom, function})
		references = append(references, referencesOfOpaque(function)...)

		listed := map[*obj.LSym]bool{}
		for _, r := range function.R {
			if r.Sym == nil || r.Siz == 0 || listed[r.Sym] || !mayLeadToVariable(r.Sym.Name) {
				continue
			}
			listed[r.Sym] = true
			references = append(references, reference{referenceTo, r.Sym})
		}
	}
	return references
}

func mayLeadToVariable(name string) bool {
	for _, prefix := range []string{"runtime.", "type:", "go:", "$"} {
		if strings.HasPrefix(name, prefix) {
			return false
		}
	}
	return !isBorrowedByCgo(name)
}
