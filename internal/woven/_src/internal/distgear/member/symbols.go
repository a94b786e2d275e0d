package member

// This file names the code and the package-level values that a copy's state points to.

import (
	"internal/abi"
	"internal/bytealg"
	"internal/distgear/catalogue"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

var symbols struct {
	build string

	// Each copy has its own of what some variables point to, such as io.EOF and time.UTC. Programs compare those
	// by address, so such a pointer is stored as the variable's name.
	variables  map[string]unsafe.Pointer
	variableOf map[unsafe.Pointer]string

	functions map[string]unsafe.Pointer // nil for a name that several have

	// These have the first resolved facts. The first with a target counts, so that equal keys have equal bytes.
	numbers  map[unsafe.Pointer]uint64
	targets  map[uint64]unsafe.Pointer
	resolved int
}

func buildName() string {
	if symbols.build == "" {
		symbols.build = hexadecimal(runtime.DGDigestOfImage())
	}
	return symbols.build
}

// bindToBuild returns a name for a part of the image that means nothing to other builds.
func bindToBuild(name string, p unsafe.Pointer) string {
	return name + "@" + buildName() + "-" + decimal(int(uintptr(p)))
}

func isBound(name string) bool { return stringslite.IndexByte(name, '@') >= 0 }

// boundAddress undoes bindToBuild. It returns nil for any other name, and for one of another build.
func boundAddress(name string) unsafe.Pointer {
	digits, isOwn := stringslite.CutPrefix(name[bytealg.LastIndexByteString(name, '@')+1:], buildName()+"-")
	var address uint64
	for i := range len(digits) {
		if digit := digits[i] - '0'; isOwn && digit < 10 {
			address = 10*address + uint64(digit)
		} else {
			return nil
		}
	}
	return fromImage(address)
}

// eachNamedReference visits the linked references of a kind that a name follows.
func eachNamedReference(kind uintptr, visit func(name string, r runtime.DGReference)) {
	for _, p := range image.packages {
		references := p.References()
		for i := 0; i < len(references) && references[i].Kind != runtime.DGReferenceFrom; i++ {
			if r := references[i]; r.Kind == kind && !runtime.DGDropped(r.Address) {
				visit(references[i+1].Text(), r)
			}
		}
	}
}

// noteLibraryVariables runs before the program can have assigned to one.
func noteLibraryVariables() {
	s := &symbols
	s.variables, s.variableOf = map[string]unsafe.Pointer{}, map[unsafe.Pointer]string{}
	s.numbers, s.targets = map[unsafe.Pointer]uint64{}, map[uint64]unsafe.Pointer{}

	eachNamedReference(runtime.DGReferencePointer, func(name string, r runtime.DGReference) { noteVariable(name, r.Address) })
	eachNamedReference(runtime.DGReferenceInterface, func(name string, r runtime.DGReference) {
		noteVariable(name, unsafe.Add(r.Address, wordSize))
	})
}

// noteSentinels lets the error in each of the program's variables stand for that of any other copy.
func noteSentinels() {
	errorType := abi.TypeOf((*error)(nil)).Elem()
	for _, v := range image.variables {
		if v.Type == nil || !v.hasName() || ownSpine.byStart[v.Address] != nil {
			continue
		}
		if t, place := unwrap(v.Type, v.Address); t.Kind() == abi.Pointer && runtime.DGImplements(t, errorType) {
			noteVariable(v.Name, place)
		}
	}
}

func noteVariable(name string, word unsafe.Pointer) {
	target := *(*unsafe.Pointer)(word)
	if target == nil || target == nothing() {
		return
	}

	// Packages are initialised behind those that they import, so the first name is that of the value's maker.
	name = upgradeRules.StoredName(name)
	if symbols.variables[name] = target; symbols.variableOf[target] == "" {
		symbols.variableOf[target] = name
	}
}

// The names of values of the standard library to which no variable points directly.
const (
	unnamedStatic = "of-the-library"
	unnamedOnHeap = "of-the-library-heap"
)

func variableByName(name string) (target unsafe.Pointer, exists bool) {
	switch kind, _, _ := stringslite.Cut(name, "@"); kind {
	case unnamedStatic:
		target = boundAddress(name)
	case unnamedOnHeap:
		target = image.ownByVariable[uintptr(boundAddress(name))]
	default:
		target = symbols.variables[name]
	}

	for i := 0; onlyCompares && i < len(image.variables); i++ { // they have no values yet
		exists = exists || upgradeRules.StoredName(image.variables[i].Name) == name
	}
	return target, exists || target != nil
}

func functionByName(name string) unsafe.Pointer {
	if isBound(name) {
		return boundAddress(name)
	}

	if symbols.functions == nil {
		symbols.functions = map[string]unsafe.Pointer{}
		runtime.DGEachFunction(func(name string, code unsafe.Pointer) {
			name = upgradeRules.StoredName(name)
			if _, isTaken := symbols.functions[name]; isTaken {
				code = nil
			}
			symbols.functions[name] = code
		})
	}
	return symbols.functions[name]
}

func factOfFunction(code unsafe.Pointer) catalogue.Fact {
	name, arguments := runtime.DGFunctionAt(code)
	if name = upgradeRules.StoredName(name); isLiteral(name) || functionByName(name) != code {
		name = bindToBuild(name, code)
	}
	return catalogue.Fact{Subject: catalogue.Function, Name: name, Value: decimal(arguments)}
}

// isLiteral reports whether the compiler has numbered a function. The next build may give the number to another.
func isLiteral(name string) bool {
	for found := true; found; {
		if _, name, found = stringslite.Cut(name, ".func"); name != "" && name[0]-'0' < 10 {
			return true
		}
	}
	return false
}

// numberOfSymbol returns the number of the fact for some code or value. describe makes it, if there is none.
func numberOfSymbol(target unsafe.Pointer, describe func(unsafe.Pointer) catalogue.Fact) uint64 {
	if resolveSymbols(); symbols.numbers[target] == 0 {
		relyOn(describe(target))
		resolveSymbols()
	}
	require(symbols.numbers[target] != 0, "a symbol does not lead back to its target")
	return symbols.numbers[target]
}

func resolveSymbols() {
	for s := &symbols; s.resolved < len(names.Facts); s.resolved++ {
		var target unsafe.Pointer
		f := names.Facts[s.resolved]
		switch f.Subject {
		case catalogue.Variable:
			target, _ = variableByName(f.Name)
		case catalogue.Function:
			if target = functionByName(f.Name); target == nil || factOfFunction(target).Value != f.Value {
				target = codeOfUnknownFunction()
			}
		}

		number := names.Number(f.Subject, f.Name)
		if s.targets[number] = target; s.numbers[target] == 0 {
			s.numbers[target] = number
		}
	}
}
