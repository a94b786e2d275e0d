// Package unseen collects what a package does that a woven program cannot watch. A program that
// contains such code keeps all its goroutines at home, and says why.
//
// The list in linknames.go names what is known to work. Everything else in the runtime counts as
// unseen, so a function that a later release of Go adds is safe before anybody has looked at it.
package unseen

import (
	"cmp"
	"internal/buildcfg"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"cmd/compile/internal/base"
	"cmd/compile/internal/ir"
	"cmd/internal/obj"
)

// A Finding counts if the linker keeps its function, or without one if the package is linked.
type Finding struct {
	Function *obj.LSym
	Reason   string
}

var (
	mu       sync.Mutex // functions are compiled concurrently
	findings []Finding

	standard sync.Map // path of a package to bool

	// Variables are those of the package that its assembly names, and so may write.
	Variables []*obj.LSym
)

// Note records what a package does. function is nil if the finding concerns the whole package.
func Note(function *obj.LSym, pkg, does string) {
	mu.Lock()
	defer mu.Unlock()
	if found := (Finding{function, "package " + pkg + " " + does}); !slices.Contains(findings, found) {
		findings = append(findings, found)
	}
}

// Findings returns what Note has recorded, in an order that is the same in every build.
func Findings() []Finding {
	name := func(f Finding) string {
		if f.Function == nil {
			return ""
		}
		return f.Function.Name
	}
	slices.SortFunc(findings, func(a, b Finding) int { return cmp.Or(cmp.Compare(a.Reason, b.Reason), cmp.Compare(name(a), name(b))) })
	return findings
}

// IsStandard reports whether a package belongs to the standard library.
func IsStandard(pkg string) bool {
	if pkg == base.Ctxt.Pkgpath {
		return base.Flag.Std
	}
	if first, _, _ := strings.Cut(pkg, "/"); first == "" || strings.Contains(first, ".") {
		return false
	}

	is, known := standard.Load(pkg)
	if !known {
		_, err := os.Stat(filepath.Join(buildcfg.GOROOT, "src", pkg))
		is = err == nil
		standard.Store(pkg, is)
	}
	return is.(bool)
}

// NoteValue records the use of a function as a value. Calls through a value cannot be redirected.
func NoteValue(function *ir.Name) {
	if target, verdict := Judge(function); verdict != Harmless {
		Note(nil, function.Sym().Pkg.Path, "uses "+target+" by linkname")
	}
}

// NoteAssembly judges the symbols that the assembly of the package refers to.
func NoteAssembly(references map[string]obj.ABISet, variables []*ir.Name) {
	pkg := base.Ctxt.Pkgpath
	if base.Flag.Std {
		return
	}

	for symbol := range references {
		switch {
		case symbol == "distgear:atomic":
			Note(nil, pkg, "has atomic instructions in its assembly")
		case symbol == "distgear:syscall":
			if pkg != "golang.org/x/sys/unix" { // the compiler redirects the calls of those
				Note(nil, pkg, "makes system calls in its assembly")
			}
		default:
			// Assembly has a barrier for all that it is given, so what it calls may write to that.
			if verdict := judgeSymbol(symbol, false); verdict != Harmless && verdict != Writes {
				Note(nil, pkg, "uses "+symbol+" in its assembly")
			}
		}
	}

	for _, v := range variables {
		if v.Op() != ir.ONAME || v.Class != ir.PEXTERN || references[v.Linksym().Name] == 0 {
			continue
		}
		if v.Type().HasPointers() {
			Note(nil, pkg, "has assembly that may write through the variable "+v.Sym().Name)
		}
		Variables = append(Variables, v.Linksym())
	}
}
