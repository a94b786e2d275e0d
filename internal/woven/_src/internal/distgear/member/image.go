package member

// This file indexes the program's variables and code.

import (
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// A variable is a package-level variable that is shared as soon as any goroutine travels.
type variable struct {
	*runtime.DGVariable
	object          *object // nil until then
	namedByAssembly bool    // its cards are always hot
}

const variablePage = 1024

var image struct {
	packages  []*runtime.DGPackage
	variables []*variable
	byPage    map[uintptr][]*variable
	shared    bool

	functions map[uintptr][]runtime.DGReference // of the program's packages, by entry

	// Each process has its own of what the private variables of the standard library point to
	// after their initialisation: standard output, or an error that programs compare with. Such
	// an object travels as the address of the variable.
	ownByVariable map[uintptr]unsafe.Pointer
	ownByObject   map[unsafe.Pointer]uintptr
}

func readImage(packages []*runtime.DGPackage) {
	image.packages = packages
	image.byPage = map[uintptr][]*variable{}
	for _, p := range packages {
		if runtime.DGIsCopy && !p.IsOfProgram() {
			continue // a copy has the whole standard library for itself
		}
		for i := range p.Variables() {
			addVariable(&p.Variables()[i])
		}
		readUnseen(p)
	}

	image.ownByVariable, image.ownByObject = map[uintptr]unsafe.Pointer{}, map[unsafe.Pointer]uintptr{}
	runtime.DGEachStaticPointer(func(word *unsafe.Pointer) {
		address := unsafe.Pointer(word)
		if start := runtime.DGFind(*word).Start; start != nil && variableAt(address) == nil {
			image.ownByVariable[uintptr(address)], image.ownByObject[start] = start, uintptr(address)
		}
	})
}

func addVariable(entry *runtime.DGVariable) {
	if runtime.DGDropped(entry.Address) || entry.Size == 0 || isCoverCounter(entry.Address) || variableAt(entry.Address) != nil {
		return
	}
	v := &variable{DGVariable: entry}
	image.variables = append(image.variables, v)
	for page := uintptr(v.Address) / variablePage; page*variablePage < uintptr(v.Address)+v.Size; page++ {
		image.byPage[page] = append(image.byPage[page], v)
	}
}

func variableAt(p unsafe.Pointer) *variable {
	for _, v := range image.byPage[uintptr(p)/variablePage] {
		if uintptr(p)-uintptr(v.Address) < v.Size {
			return v
		}
	}
	return nil
}

// hasName reports whether the variable is one that the source declares.
func (v *variable) hasName() bool { return stringslite.Index(v.Name, "..") < 0 }

// referencesOf returns what a function names, and whether it is one of the program's own.
func referencesOf(entry uintptr) (references []runtime.DGReference, ofProgram bool) {
	if image.functions == nil {
		image.functions = map[uintptr][]runtime.DGReference{}
		for _, p := range image.packages {
			rest := p.References()
			for i := len(rest) - 1; i >= 0; i-- {
				if rest[i].Kind != runtime.DGReferenceFrom {
					continue
				}
				if !runtime.DGDropped(rest[i].Address) {
					image.functions[uintptr(rest[i].Address)] = rest[i+1:]
				}
				rest = rest[:i]
			}
		}
	}
	references, ofProgram = image.functions[entry]
	return references, ofProgram
}

// frameAt describes a return address.
func frameAt(pc uintptr) runtime.Frame {
	frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
	return frame
}

func isOfProgram(pc uintptr) bool {
	f := runtime.FuncForPC(pc - 1)
	if f == nil {
		return false
	}
	_, ofProgram := referencesOf(f.Entry())
	return ofProgram
}

func placeOf(frame runtime.Frame) string {
	return afterLastSlash(frame.File) + ":" + decimal(frame.Line)
}

// describeCode returns the function, file and line of a return address.
func describeCode(pc uintptr) string {
	frame := frameAt(pc)
	return frame.Function + " (" + placeOf(frame) + ")"
}

// callerInProgram returns the innermost return address of this goroutine in the program's own code.
func callerInProgram() uintptr {
	var pcs [32]uintptr
	n := runtime.Callers(2, pcs[:])
	if pc := firstInProgram(pcs[:n]); pc != 0 {
		return pc
	}
	return pcs[n-1]
}

// firstInProgram returns the innermost of some return addresses that is in the program's own code, or 0.
func firstInProgram(pcs []uintptr) uintptr {
	for _, pc := range pcs {
		if pc != 0 && isOfProgram(pc) && !stringslite.HasPrefix(frameAt(pc).File, libraryFolder) {
			return pc
		}
	}
	return 0
}

// libraryFolder tells the code of the standard library that was inlined into the program's.
var libraryFolder = func() string {
	_, file, _, _ := runtime.Caller(0)
	if folder, _, _ := stringslite.Cut(file, "internal/distgear/member"); folder != "" {
		return folder
	}
	return file // built with -trimpath
}()

// fromImage turns an address in the image, or 0, back into a pointer. The compiler would take the
// result of unsafe.Add for never nil.
func fromImage(address uint64) unsafe.Pointer { return *(*unsafe.Pointer)(unsafe.Pointer(&address)) }
