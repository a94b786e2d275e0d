package staticdata

// This file collects what a package does that a woven program cannot watch. A program that
// contains such code keeps all its goroutines at home, and says why.
//
// The list in distgear_linknames.go names what is known to work. Everything else in the runtime counts as
// unseen, so a function that a later release of Go adds is safe before anybody has looked at it.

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

// A DGFinding counts if the linker keeps its function, or without one if the package is linked.
type DGFinding struct {
	Function *obj.LSym
	Reason   string
}

var (
	dgFindingsMu sync.Mutex // functions are compiled concurrently
	dgFindings   []DGFinding

	dgStandard sync.Map // path of a package to bool

	// DGNamedByAssembly are those of the package that its assembly names, and so may write.
	DGNamedByAssembly []*obj.LSym
)

// DGNoteUnseen records what a package does. function is nil if the finding concerns the whole package.
func DGNoteUnseen(function *obj.LSym, pkg, does string) {
	dgFindingsMu.Lock()
	defer dgFindingsMu.Unlock()
	if found := (DGFinding{function, "package " + pkg + " " + does}); !slices.Contains(dgFindings, found) {
		dgFindings = append(dgFindings, found)
	}
}

// DGFindings returns what DGNoteUnseen has recorded, in an order that is the same in every build.
func DGFindings() []DGFinding {
	name := func(f DGFinding) string {
		if f.Function == nil {
			return ""
		}
		return f.Function.Name
	}
	slices.SortFunc(dgFindings, func(a, b DGFinding) int {
		return cmp.Or(cmp.Compare(a.Reason, b.Reason), cmp.Compare(name(a), name(b)))
	})
	return dgFindings
}

// DGIsStandard reports whether a package belongs to the standard library.
func DGIsStandard(pkg string) bool {
	if pkg == base.Ctxt.Pkgpath {
		return base.Flag.Std
	}
	if first, _, _ := strings.Cut(pkg, "/"); first == "" || strings.Contains(first, ".") {
		return false
	}

	is, known := dgStandard.Load(pkg)
	if !known {
		_, err := os.Stat(filepath.Join(buildcfg.GOROOT, "src", pkg))
		is = err == nil
		dgStandard.Store(pkg, is)
	}
	return is.(bool)
}

// dgNoteValue records the use of a function as a value. Calls through a value cannot be redirected.
func dgNoteValue(function *ir.Name) {
	if target, verdict := DGJudge(function); verdict != DGHarmless {
		DGNoteUnseen(nil, function.Sym().Pkg.Path, "uses "+target+" by linkname")
	}
	if sym := function.Sym(); sym.Pkg.Path == "golang.org/x/sys/unix" && strings.HasSuffix(sym.Name, "SyscallNoError") {
		DGNoteUnseen(nil, base.Ctxt.Pkgpath, "uses unix."+sym.Name+" as a value")
	}
}

// DGNoteAssembly judges the symbols that the assembly of the package refers to.
func DGNoteAssembly(references map[string]obj.ABISet, variables []*ir.Name) {
	dgNoteLeaves(references)
	pkg := base.Ctxt.Pkgpath
	if base.Flag.Std {
		return
	}

	for symbol := range references {
		switch {
		case strings.HasPrefix(symbol, dgLeafPrefix):
		case symbol == "distgear:atomic":
			DGNoteUnseen(nil, pkg, "has atomic instructions in its assembly")
		case symbol == "distgear:syscall":
			if pkg != "golang.org/x/sys/unix" { // the compiler redirects the calls of those
				DGNoteUnseen(nil, pkg, "makes system calls in its assembly")
			}
		default:
			// Assembly has a barrier for all that it is given, so what it calls may write to that.
			if verdict := dgJudgeSymbol(symbol, false); verdict != DGHarmless && verdict != DGWrites {
				DGNoteUnseen(nil, pkg, "uses "+symbol+" in its assembly")
			}
		}
	}

	for _, v := range variables {
		if v.Op() != ir.ONAME || v.Class != ir.PEXTERN || references[v.Linksym().Name] == 0 {
			continue
		}
		if v.Type().HasPointers() {
			DGNoteUnseen(nil, pkg, "has assembly that may write through the variable "+v.Sym().Name)
		}
		DGNamedByAssembly = append(DGNamedByAssembly, v.Linksym())
	}
}
