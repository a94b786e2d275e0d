package staticdata

// This file judges the private symbols of the standard library that other packages reach by linkname.

import (
	"slices"
	"strings"

	"cmd/compile/internal/ir"
)

// A DGVerdict says what a woven program does about a symbol.
type DGVerdict int

const (
	DGUnknown    DGVerdict = iota // the program stays at home
	DGHarmless                    // it has barriers, or writes nothing that can be shared
	DGWrites                      // calls go to a variant with barriers
	DGRedirected                  // calls go to a variant that knows the other processes
	DGAssigns                     // it returns the place of a map's element, and the caller stores the value
)

var dgVerdicts = map[DGVerdict][]string{
	DGHarmless: strings.Fields(`
		runtime.add runtime.noescape runtime.zeroVal runtime.throw runtime.fatal runtime.gopanic
		runtime.mallocgc runtime.newobject runtime.newarray runtime.makeslice runtime.growslice
		runtime.makemap runtime.makemap_small runtime.convT64 runtime.convTslice runtime.convTstring
		runtime.mapaccess1 runtime.mapaccess1_fast32 runtime.mapaccess1_fast64 runtime.mapaccess1_faststr
		runtime.mapaccess2 runtime.mapaccess2_fast32 runtime.mapaccess2_fast64 runtime.mapaccess2_faststr
		runtime.mapiterinit runtime.mapiternext runtime.getitab runtime.gostring runtime.gostringn runtime.gobytes
		runtime.memequal runtime.memhash runtime.memhash32 runtime.memhash64 runtime.strhash runtime.stringHash
		runtime.typehash runtime.nilinterhash runtime.heapObjectsCanMove
		runtime.cmpstring runtime.strequal runtime.efaceeq runtime.ifaceeq runtime.interequal runtime.nilinterequal
		runtime.interhash runtime.efaceHash runtime.ifaceHash runtime.bytesHash runtime.int32Hash runtime.int64Hash
		runtime.f32hash runtime.f64hash runtime.findnull runtime.gostringnocopy runtime.roundupsize
		internal/bytealg.Compare internal/bytealg.CompareString internal/bytealg.Count internal/bytealg.CountString
		internal/bytealg.Index internal/bytealg.IndexString internal/bytealg.IndexByte internal/bytealg.IndexByteString
		runtime.rand runtime.randn runtime.fastrand runtime.fastrand64 runtime.fastrandn
		runtime.cheaprand runtime.cheaprand64 runtime.cheaprandn runtime.vgetrandom
		runtime.cputicks runtime.walltime runtime.procyield runtime.osyield runtime.usleep runtime.goyield runtime.getAuxv
		runtime.entersyscall runtime.exitsyscall runtime.morestack runtime.morestack_noctxt
		runtime.FuncForPC runtime.findfunc runtime.funcline1 runtime.funcInfo.entry
		runtime/pprof.runtime_getProfLabel runtime/pprof.runtime_setProfLabel runtime/pprof.runtime_cyclesPerSecond
		runtime/pprof.runtime_expandFinalInlineFrame
		runtime.cgoAlwaysFalse runtime.cgoUse runtime.cgoKeepAlive runtime.cgoNoCallback runtime.cgoCheckPointer runtime.cgoCheckResult
		sync.runtime_canSpin sync.runtime_doSpin internal/cpu.X86 internal/cpu.ARM64
		internal/bytealg.MakeNoZero internal/godebug.New
		runtime.text runtime.etext runtime.rodata runtime.erodata runtime.types runtime.etypes
		time.absClock time.absDate time.Time.abs`),
	DGWrites: strings.Fields(`
		runtime.memmove runtime.typedmemmove runtime.typedmemclr runtime.typedslicecopy
		runtime.memclrNoHeapPointers runtime.memclrHasPointers`),
	DGRedirected: strings.Fields(`
		runtime.nanotime runtime.nanotime1
		runtime.mapdelete runtime.mapdelete_fast32 runtime.mapdelete_fast64 runtime.mapdelete_faststr`),
	DGAssigns: strings.Fields(`
		runtime.mapassign runtime.mapassign_fast32 runtime.mapassign_fast32ptr
		runtime.mapassign_fast64 runtime.mapassign_fast64ptr runtime.mapassign_faststr`),
}

// DGJudge returns the symbol that a function or variable stands for, and the verdict on it. A name
// that the standard library declares is harmless, also where its code was inlined.
func DGJudge(name *ir.Name) (target string, verdict DGVerdict) {
	sym := name.Sym()
	if sym == nil || sym.Linkname == "" || name.Class != ir.PFUNC && name.Class != ir.PEXTERN || DGIsStandard(sym.Pkg.Path) {
		return "", DGHarmless
	}
	if sym.Pkg == ir.Pkgs.Runtime || sym.Pkg == ir.Pkgs.InternalMaps { // the compiler's own declarations
		return "", DGHarmless
	}
	return sym.Linkname, dgJudgeSymbol(sym.Linkname, name.Class == ir.PEXTERN)
}

func dgJudgeSymbol(symbol string, isVariable bool) DGVerdict {
	for verdict, symbols := range dgVerdicts {
		if slices.Contains(symbols, symbol) {
			return verdict
		}
	}

	// Each process has its own private variables of the standard library. A symbol of C, such as time, has no dot.
	pkg, name := dgSplitSymbol(symbol)
	if name != "" && DGIsStandard(pkg) && (isVariable || dgRestsOnRuntime(pkg) || strings.HasPrefix(name, "runtime")) {
		return DGUnknown
	}
	return DGHarmless
}

// dgRestsOnRuntime reports whether a package's private functions may be the runtime's. Those of
// reflect are too, but each of them is handled, because reflect itself needs that.
func dgRestsOnRuntime(pkg string) bool {
	first, _, _ := strings.Cut(pkg, "/")
	return pkg == "os/signal" || slices.Contains([]string{"runtime", "internal", "sync", "time", "weak", "unique", "iter", "arena", "plugin"}, first)
}

func dgSplitSymbol(symbol string) (pkg, name string) {
	head := symbol
	if i := strings.IndexAny(head, "(["); i >= 0 {
		head = head[:i]
	}
	folder := strings.LastIndex(head, "/") + 1
	last, name, _ := strings.Cut(symbol[folder:], ".")
	return symbol[:folder] + last, name
}
