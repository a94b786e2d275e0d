package reflectdata

// This file adds to a package's table what copies of a server know by name, and refuses roots that they cannot share.

import (
	"cmp"
	"go/constant"
	"slices"
	"strings"
	"sync"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/compile/internal/staticdata"
	"cmd/compile/internal/typecheck"
	"cmd/compile/internal/types"
	"cmd/internal/obj"
	"cmd/internal/objabi"
	"cmd/internal/src"
)

// walked has what the walk through the functions has found.
var walked []reference

// locals has the text of a referenceLocals for some *ir.Func. Functions are compiled side by side.
var locals sync.Map

// DGNoteLocals lists the variables that a function keeps across the turns of a loop.
func DGNoteLocals(fn *ir.Func, lines string) { locals.Store(fn, lines) }

func referencesOfLocals() (references []reference) {
	var functions []*ir.Func
	locals.Range(func(fn, _ any) bool {
		functions = append(functions, fn.(*ir.Func))
		return true
	})
	slices.SortFunc(functions, func(a, b *ir.Func) int { return strings.Compare(a.LSym.Name, b.LSym.Name) })

	for _, fn := range functions {
		lines, _ := locals.Load(fn)
		references = append(references, namedReference(referenceLocals, fn.LSym, lines.(string))...)
	}
	return references
}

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
		if reason := reasonAgainstRoot(pointer); reason != "" {
			base.ErrorfAt(call.Pos(), 0, "distgear: the root %s is %s, which works in one process only; name what keeps the state", name, reason)
		}
		walked = append(walked, namedReference(referenceRoot, TypeLinksym(pointer), name)...)
	})
}

// reasonAgainstRoot says what a type leads to if that is a function, a file, a connection or a logger. The copy has
// the whole rule, in package spine, and also sees what an interface holds.
func reasonAgainstRoot(t *types.Type) string {
	for t.Sym() == nil && (t.IsPtr() || t.IsArray()) {
		t = t.Elem()
	}
	if t.Kind() == types.TFUNC {
		return "a function"
	}

	if s := t.Sym(); s != nil && (t.IsStruct() || t.IsInterface() && s.Pkg.Path == "net") {
		switch s.Pkg.Path {
		case "bufio", "crypto/tls", "database/sql", "log", "log/slog", "net", "net/http", "os", "os/exec":
			return "a " + s.Pkg.Name + "." + s.Name
		}
	}
	return ""
}

// DGNoteClosure lists a function literal with variables. Its name has all that a caller and a stored value rely on.
func DGNoteClosure(closure *ir.ClosureExpr) {
	name, t := nameOfValue(closure.Func.Nname), typecheck.ClosureType(closure)
	for i, v := range closure.Func.ClosureVars {
		variable := cmp.Or(staticdata.DGVariableRoles[v], calledMethods[v.Canonical()], v.Sym().Name)
		if name != "" && variable != typecheck.LocalDictName {
			name += "; " + variable + " " + t.Field(i+1).Type.LinkString()
		}
	}
	noteCodeAndType(closure.Func.Nname, t, name)
}

// DGNoteMethodValue lists a method with its receiver.
func DGNoteMethodValue(method *ir.SelectorExpr, wrapper *ir.Name) {
	name := wrapper.Linksym().Name
	if deferredMethods[method] {
		name += "-deferred"
	}
	noteCodeAndType(wrapper, typecheck.MethodValueType(method), name+" "+method.Type().LinkString())
}

func noteCodeAndType(code *ir.Name, t *types.Type, name string) {
	if name != "" && DGTable() != nil {
		walked = append(walked, namedReference(referenceFunction, code.Linksym(), name)...)
		walked = append(walked, namedReference(referenceType, TypeLinksym(t), "")...)
	}
}

// nameOfValue returns "" for a closure that the compiler has made up, such as that of a go statement.
func nameOfValue(function *ir.Name) string {
	name := function.Linksym().Name
	if function.Func != nil && function.Func.OClosure != nil {
		name = staticdata.DGLiteralNames[function.Func]
	}
	if name == "" {
		return ""
	}
	return name + " " + function.Type().LinkString()
}

// namedReferences lists the roots, the functions that are used as values, and what generic closures and the names
// of types may refer to.
func namedReferences() []reference {
	var functions []*ir.Name
	staticdata.DGFunctionValues.Range(func(function, _ any) bool {
		functions = append(functions, function.(*ir.Name))
		return true
	})
	slices.SortFunc(functions, func(a, b *ir.Name) int {
		return cmp.Or(strings.Compare(a.Linksym().Name, b.Linksym().Name), strings.Compare(nameOfValue(a), nameOfValue(b)))
	})

	// Functions are compiled side by side, and the table must not depend on their order.
	data := slices.DeleteFunc(slices.Clone(base.Ctxt.Data), func(s *obj.LSym) bool { return !isDictionary(s) && localName(s) == "" })
	slices.SortFunc(data, func(a, b *obj.LSym) int { return strings.Compare(a.Name, b.Name) })

	references := walked
	for _, function := range functions {
		if name := nameOfValue(function); name != "" {
			references = append(references, namedReference(referenceFunction, function.Linksym(), name)...)
		}
	}
	for _, s := range data {
		if isDictionary(s) {
			references = append(references, namedReference(referenceDictionary, s, s.Name)...)
		} else {
			references = append(references, namedReference(referenceType, s, strings.TrimPrefix(s.Name, "type:")+"="+localName(s))...)
		}
	}
	return references
}

func isDictionary(s *obj.LSym) bool {
	return strings.Contains(s.Name, "..dict.") && strings.HasSuffix(s.Name, "]") && mayLeadToVariable(s.Name)
}

func localName(s *obj.LSym) string {
	return staticdata.DGLocalTypes[strings.TrimPrefix(s.Name, "type:")]
}

// namesItsValues reports whether the package is one of the standard library whose variables a state may refer to.
// With one of these imports, or with the maps of unicode, it has a list of init functions anyway. To give it one would
// change the order in which the program's packages are initialised.
func namesItsValues() bool {
	hasInit := func(p *types.Pkg) bool { return p.Path == "errors" || p.Path == "sync" || p.Path == "io" }
	return base.Flag.Std && (base.Ctxt.Pkgpath == "errors" || base.Ctxt.Pkgpath == "unicode" || slices.ContainsFunc(typecheck.Target.Imports, hasInit))
}

// libraryReferences lists the variables that are a pointer or an interface, such as time.UTC and io.EOF.
func libraryReferences() (references []reference) {
	if base.Ctxt.Pkgpath == "unicode" {
		return unicodeReferences()
	}

	for _, v := range typecheck.Target.Externs {
		if v.Op() != ir.ONAME || v.Class != ir.PEXTERN || v.Sym().IsBlank() || strings.Contains(v.Sym().Name, ".") {
			continue
		}

		if sole := v.Type().SoleComponent(); sole != nil && (sole.IsPtr() || sole.IsChan() || sole.IsMap()) {
			references = append(references, namedReference(referencePointer, v.Linksym(), v.Linksym().Name)...)
		} else if v.Type().IsInterface() {
			references = append(references, namedReference(referenceInterface, v.Linksym(), v.Linksym().Name)...)
		}
	}
	return references
}

// unicodeReferences lists the tables of package unicode. Each has several variables, of which the linker keeps those
// that the program uses. So the table itself bears their names, and has the same ones in every build.
func unicodeReferences() (references []reference) {
	for _, v := range typecheck.Target.Externs {
		if v.Op() != ir.ONAME || v.Class != ir.PEXTERN || !v.Type().IsPtr() || !types.IsExported(v.Sym().Name) {
			continue
		}
		for _, target := range v.Linksym().R {
			if target.Type == objabi.R_ADDR {
				references = append(references, namedReference(referenceDictionary, target.Sym, v.Linksym().Name)...)
			}
		}
	}
	return references
}

// constantReferences lists the package's constants. The table itself stands for the package.
func constantReferences(table *obj.LSym) []reference {
	if staticdata.DGConstants == "" {
		return nil
	}
	return namedReference(referenceConstants, table, staticdata.DGConstants)
}
