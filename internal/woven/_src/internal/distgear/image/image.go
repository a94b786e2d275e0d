// Package image indexes the program's variables and code, which are at the same addresses in all processes of a
// build. The lock of package member guards it.
package image

import (
	"internal/distgear/lite"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// A Variable is a package-level variable that can become shared.
type Variable struct {
	*runtime.DGVariable
	Index           uint32 // of its object in the table of package member; 0 while it is private
	NamedByAssembly bool   // its cards are always hot
}

const variablePage = 1024

// An index is constant after Read and Add, but for functions.
type index struct {
	packages  []*runtime.DGPackage
	variables []*Variable
	byPage    map[uintptr][]*Variable // each page has all variables that touch it

	functions map[uintptr][]runtime.DGReference // of the program's packages, by entry; nil until it is needed

	// Each process has its own of what the private variables of the standard library point to after their
	// initialisation: standard output, or an error that programs compare with. Such an object travels as the
	// address of the word that points to it.
	targetOfWord  map[uintptr]unsafe.Pointer
	wordLeadingTo map[unsafe.Pointer]uintptr
}

var program index

// Read follows the initialisation of the standard library. Only the variables of the packages in shared can
// become shared.
func Read(all, shared []*runtime.DGPackage) {
	program.packages = all
	program.byPage = map[uintptr][]*Variable{}
	for _, p := range shared {
		for i := range p.Variables() {
			program.addVariable(&p.Variables()[i])
		}
	}

	program.targetOfWord, program.wordLeadingTo = map[uintptr]unsafe.Pointer{}, map[unsafe.Pointer]uintptr{}
	runtime.DGEachStaticPointer(func(word *unsafe.Pointer) {
		address := unsafe.Pointer(word)
		if start := runtime.DGFind(*word).Start; start != nil && VariableAt(address) == nil {
			program.targetOfWord[uintptr(address)], program.wordLeadingTo[start] = start, uintptr(address)
		}
	})
}

// Add follows Read, and lets a variable of DistGear's own become shared too.
func Add(entry *runtime.DGVariable) { program.addVariable(entry) }

func (x *index) addVariable(entry *runtime.DGVariable) {
	if runtime.DGDropped(entry.Address) || entry.Size == 0 || isCoverCounter(entry.Address) || VariableAt(entry.Address) != nil {
		return
	}
	v := &Variable{DGVariable: entry}
	x.variables = append(x.variables, v)
	for page := uintptr(v.Address) / variablePage; page*variablePage < uintptr(v.Address)+v.Size; page++ {
		x.byPage[page] = append(x.byPage[page], v)
	}
}

// isCoverCounter finds the counters of "go test -cover", which each process has for itself.
func isCoverCounter(p unsafe.Pointer) bool {
	words := runtime.DGCoverCounters()
	return uintptr(p)-uintptr(unsafe.Pointer(unsafe.SliceData(words))) < 4*uintptr(len(words))
}

// Packages returns all packages of the build, each behind those that it imports.
func Packages() []*runtime.DGPackage { return program.packages }

// Variables returns all that can become shared.
func Variables() []*Variable { return program.variables }

// VariablesNear returns at least the variables that lie on the card with an address.
func VariablesNear(address uintptr) []*Variable { return program.byPage[address/variablePage] }

// WordLeadingTo returns the address of the standard library's private word that pointed to an object at the start, or 0.
func WordLeadingTo(start unsafe.Pointer) uintptr { return program.wordLeadingTo[start] }

// TargetOfWord undoes WordLeadingTo. It returns nil for any other address.
func TargetOfWord(address uintptr) unsafe.Pointer { return program.targetOfWord[address] }

// VariableAt returns the variable that p points into, or nil.
func VariableAt(p unsafe.Pointer) *Variable {
	for _, v := range program.byPage[uintptr(p)/variablePage] {
		if uintptr(p)-uintptr(v.Address) < v.Size {
			return v
		}
	}
	return nil
}

// HasName reports whether the variable is one that the source declares.
func (v *Variable) HasName() bool { return stringslite.Index(v.Name, "..") < 0 }

// ReferencesOf returns what a function names, and whether it is one of the program's own.
func ReferencesOf(entry uintptr) (references []runtime.DGReference, ofProgram bool) {
	if program.functions == nil {
		program.indexFunctions()
	}
	references, ofProgram = program.functions[entry]
	return references, ofProgram
}

// indexFunctions reads backwards, since the references of a function follow the one that names the function.
func (x *index) indexFunctions() {
	x.functions = map[uintptr][]runtime.DGReference{}
	for _, p := range x.packages {
		rest := p.References()
		for i := len(rest) - 1; i >= 0; i-- {
			if rest[i].Kind != runtime.DGReferenceFrom {
				continue
			}
			if !runtime.DGDropped(rest[i].Address) {
				x.functions[uintptr(rest[i].Address)] = rest[i+1:]
			}
			rest = rest[:i]
		}
	}
}

// FrameAt describes a return address.
func FrameAt(pc uintptr) runtime.Frame {
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	return frame
}

// IsOfProgram reports whether a return address lies in a function of the program's own.
func IsOfProgram(pc uintptr) bool {
	f := runtime.FuncForPC(pc - 1)
	if f == nil {
		return false
	}
	_, ofProgram := ReferencesOf(f.Entry())
	return ofProgram
}

// PlaceOf returns the file and line of a frame.
func PlaceOf(frame runtime.Frame) string {
	return lite.AfterLastSlash(frame.File) + ":" + lite.Decimal(frame.Line)
}

// Describe returns the function, file and line of a return address.
func Describe(pc uintptr) string {
	frame := FrameAt(pc)
	return frame.Function + " (" + PlaceOf(frame) + ")"
}

// DescribeCaller is Describe for the result of Caller.
func DescribeCaller() string { return Describe(Caller()) }

// Caller returns the innermost return address of this goroutine in the program's own code.
func Caller() uintptr {
	var pcs [48]uintptr
	n := runtime.Callers(2, pcs[:])
	if pc := FirstInProgram(pcs[:n]); pc != 0 {
		return pc
	}
	return pcs[n-1]
}

// FirstInProgram returns the innermost of some return addresses that is in the program's own code, or 0.
func FirstInProgram(pcs []uintptr) uintptr {
	for _, pc := range pcs {
		if pc != 0 && IsOfProgram(pc) && !isOfLibrary(FrameAt(pc)) {
			return pc
		}
	}
	return 0
}

// IsFrameOfProgram reports whether a frame, which may be inlined, is of the program's own code.
func IsFrameOfProgram(frame runtime.Frame) bool {
	_, ofProgram := ReferencesOf(frame.Entry)
	return ofProgram && !isOfLibrary(frame)
}

// isOfLibrary tells the code of the standard library that was inlined into the program's, by its file.
func isOfLibrary(frame runtime.Frame) bool {
	if libraryFolder != "" {
		return stringslite.HasPrefix(frame.File, libraryFolder)
	}

	// With -trimpath, a file's name begins with its import path.
	const topLevel = " archive bufio bytes cmp compress container context crypto database debug embed encoding errors expvar flag fmt go hash html" +
		" image index internal io iter log maps math mime net os path plugin reflect regexp runtime slices sort strconv strings structs sync" +
		" syscall testing text time unicode unique vendor weak "
	first, _, _ := stringslite.Cut(frame.File, "/")
	return stringslite.Index(topLevel, " "+first+" ") >= 0 && !stringslite.HasPrefix(frame.Function, "main.")
}

// libraryFolder is the directory of the standard library's source, and empty in a build with -trimpath.
var libraryFolder = func() string {
	_, file, _, _ := runtime.Caller(0)
	folder, _, _ := stringslite.Cut(file, "internal/distgear/image")
	return folder
}()

// Pointer turns an address in the image, or 0, back into a pointer. The compiler would take the
// result of unsafe.Add for never nil.
func Pointer(address uint64) unsafe.Pointer { return *(*unsafe.Pointer)(unsafe.Pointer(&address)) }
