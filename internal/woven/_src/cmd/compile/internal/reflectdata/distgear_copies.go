package reflectdata

// This file adds to a package's table what copies of a server know by name, and refuses roots that they cannot share.

import (
	"go/constant"
	"internal/buildcfg"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/spine"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/typecheck"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
	"cmd/internal/src"
)

var rootReferences []reference

func namedReference(kind uint64, symbol *obj.LSym, name string) []reference {
	return []reference{{kind, symbol}, {referenceText, staticdata.StringSym(src.NoXPos, name+"\x00")}}
}

// DGNoteRoots finds the calls with which the build has marked roots in a function.
func DGNoteRoots(fn *ir.Func) {
	if base.Flag.Std {
		return
	}
	ir.VisitList(fn.Body, func(n ir.Node) {
		call, isCall := n.(*ir.CallExpr)
		if !isCall || call.Op() != ir.OCALLFUNC || call.Fun.Op() != ir.ONAME || types.RuntimeSymName(call.Fun.Sym()) != "DGNoteRoot" {
			return
		}
		conversion, isPlain := call.Args[1].(*ir.ConvExpr)
		if !isPlain {
			return
		}

		name, pointer := constant.StringVal(call.Args[0].Val()), conversion.X.Type()
		if reason := describeRoot(pointer).ReasonAgainstRoot(); reason != "" {
			base.ErrorfAt(call.Pos(), 0, "distgear: the root %s is %s, which works in one process only; name what keeps the state", name, reason)
		}
		rootReferences = append(rootReferences, namedReference(referenceRoot, TypeLinksym(pointer), name)...)
	})
}

// describeRoot describes what a type leads to through pointers and arrays.
func describeRoot(t *types.Type) *spine.Type {
	for t.Sym() == nil && (t.IsPtr() || t.IsArray()) {
		t = t.Elem()
	}
	if t.Kind() == types.TFUNC {
		return &spine.Type{Kind: spine.Func}
	}

	if s := t.Sym(); s != nil && t.IsStruct() && buildcfg.GOROOT != "" {
		if _, err := os.Stat(filepath.Join(buildcfg.GOROOT, "src", s.Pkg.Path)); err == nil {
			return &spine.Type{Kind: spine.Struct, Origin: spine.Library, Package: s.Pkg.Path, PackageName: s.Pkg.Name, Name: s.Name}
		}
	}
	return &spine.Type{}
}

// namesItsValues reports whether the package is one of the standard library whose variables a state may refer to.
// With one of these imports it has a list of init functions anyway. To give it one would change the order in which
// the program's packages are initialised.
func namesItsValues() bool {
	hasInit := func(p *types.Pkg) bool { return p.Path == "errors" || p.Path == "sync" || p.Path == "io" }
	return base.Flag.Std && (base.Ctxt.Pkgpath == "errors" || slices.ContainsFunc(typecheck.Target.Imports, hasInit))
}

// libraryReferences lists the variables that are a pointer or an interface, such as time.UTC and io.EOF.
func libraryReferences() (references []reference) {
	for _, v := range typecheck.Target.Externs {
		if v.Op() != ir.ONAME || v.Class != ir.PEXTERN || v.Sym().IsBlank() || strings.Contains(v.Sym().Name, ".") {
			continue
		}

		if sole := v.Type().SoleComponent(); sole != nil && sole.IsPtr() {
			references = append(references, namedReference(referencePointer, v.Linksym(), v.Linksym().Name)...)
		} else if v.Type().IsInterface() {
			references = append(references, namedReference(referenceInterface, v.Linksym(), v.Linksym().Name)...)
		}
	}
	return references
}
