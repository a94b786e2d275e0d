package copies

// This file names the code and the package-level values that a copy's state points to.

import (
	"internal/abi"
	"internal/bytealg"
	"internal/distgear/catalogue"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// A symbolTable relates addresses in this copy to names that other builds know. variableOf and functionOf undo variables
// and functions, but that several names may have one target. No name changes its target after the join.
type symbolTable struct {
	build string

	// Each copy has its own of what some variables point to, such as io.EOF and time.UTC. Programs compare those
	// by address, so such a pointer is stored as the variable's name.
	variables  map[string]unsafe.Pointer
	variableOf map[unsafe.Pointer]string

	hasSentinels bool
	sentinels    map[unsafe.Pointer]*abi.Type // the errors in the program's variables
	pointedToBy  map[unsafe.Pointer]string    // the other variables of the program that are pointers

	functions  map[string]unsafe.Pointer
	functionOf map[unsafe.Pointer]string

	// These have the first resolved facts. The first with a target counts, so that equal keys have equal bytes.
	numbers  map[unsafe.Pointer]uint64
	targets  map[uint64]unsafe.Pointer
	resolved int

	constants map[unsafe.Pointer]unsafe.Pointer // the copy on the heap of each part of the image that travels by value
}

var symbols symbolTable

func (s *symbolTable) buildName() string {
	if s.build == "" {
		s.build = hexadecimal(runtime.DGDigestOfImage())
	}
	return s.build
}

// bindToBuild returns a name for a part of the image that means nothing to other builds.
func bindToBuild(name string, p unsafe.Pointer) string {
	return name + "@" + symbols.buildName() + "-" + lite.Decimal(int(uintptr(p)))
}

// boundAddress undoes bindToBuild. It returns nil for any other name, and for one of another build.
func boundAddress(name string) unsafe.Pointer {
	digits, isOwn := stringslite.CutPrefix(name[bytealg.LastIndexByteString(name, '@')+1:], symbols.buildName()+"-")
	var address uint64
	for i := range len(digits) {
		if digit := digits[i] - '0'; isOwn && digit < 10 {
			address = 10*address + uint64(digit)
		} else {
			return nil
		}
	}
	return image.Pointer(address)
}

// eachNamedReference visits the linked references of a kind that a name follows.
func eachNamedReference(kind uintptr, visit func(name string, r runtime.DGReference)) {
	for _, p := range image.Packages() {
		references := p.References()
		for i := 0; i < len(references) && references[i].Kind != runtime.DGReferenceFrom; i++ {
			if r := references[i]; r.Kind == kind && !runtime.DGDropped(r.Address) {
				visit(references[i+1].Text(), r)
			}
		}
	}
}

// noteLibraryVariables runs before the program can have assigned to one.
func (s *symbolTable) noteLibraryVariables() {
	s.variables, s.variableOf = map[string]unsafe.Pointer{}, map[unsafe.Pointer]string{}
	s.numbers, s.targets = map[unsafe.Pointer]uint64{}, map[uint64]unsafe.Pointer{}
	s.constants = map[unsafe.Pointer]unsafe.Pointer{}
	s.sentinels, s.pointedToBy = map[unsafe.Pointer]*abi.Type{}, map[unsafe.Pointer]string{}

	eachNamedReference(runtime.DGReferencePointer, func(name string, r runtime.DGReference) { s.noteVariable(name, r.Address) })
	eachNamedReference(runtime.DGReferenceInterface, func(name string, r runtime.DGReference) {
		s.noteVariable(name, unsafe.Add(r.Address, wordSize))
	})
}

func (copyHalf) AfterInit() {
	member.Lock()
	symbols.noteSentinels()
	member.Unlock()
}

// noteSentinels lets the error in each of the program's variables stand for that of any other copy. Only its first
// call counts: an error that a variable gets after the initialisation says what has happened to this copy.
func (s *symbolTable) noteSentinels() {
	if s.hasSentinels {
		return
	}
	s.hasSentinels = true

	for _, v := range image.Variables() {
		isRoot := false
		for _, r := range thisCopy.roots {
			isRoot = isRoot || r.address == v.Address
		}
		if v.Type != nil && v.HasName() && !isRoot {
			s.noteErrorsIn(v.Name, v.Type, v.Address)
		}
	}
}

func (s *symbolTable) noteErrorsIn(name string, static *abi.Type, p unsafe.Pointer) {
	switch t, place := unwrap(static, p); {
	case static.Kind() == abi.Struct:
		for _, f := range t.StructType().Fields {
			s.noteErrorsIn(name+"."+f.Name.Name(), f.Typ, unsafe.Add(p, f.Offset))
		}
	case t.Kind() != abi.Pointer, t.Elem() == zones.typ: // a zone is known by its content
	case runtime.DGImplements(t, abi.TypeOf((*error)(nil)).Elem()):
		s.noteVariable(name, place)
		s.sentinels[*(*unsafe.Pointer)(place)] = t
	case p == image.VariableAt(p).Address:
		s.pointedToBy[*(*unsafe.Pointer)(place)] = name
	}
}

// typeOfSentinel returns the stored name of an error's type, or "". A stored interface has that type beside the
// variable's name, and would apply it to whatever another build has in the variable.
func (s *symbolTable) typeOfSentinel(target unsafe.Pointer) string {
	if t := s.sentinels[target]; t != nil && target != nil {
		return storedName(t)
	}
	return ""
}

// warnIfOfVariable precedes the sharing of an object that is no part of the spine.
func (s *symbolTable) warnIfOfVariable(p unsafe.Pointer) {
	if name := s.pointedToBy[p]; name != "" {
		warnOnce(image.DescribeCaller() + " shares what " + name + " points to. In other copies that variable points to another " +
			"value; if the program compares or changes it, add " + name + " to roots: in distgear.yaml, which helps for what is stored from then on")
	}
}

func (s *symbolTable) noteVariable(name string, word unsafe.Pointer) {
	target := *(*unsafe.Pointer)(word)
	if target == nil || target == nothing() {
		return
	}

	stored := lastingName(name)
	if s.variables[stored] != target { // a renamed variable may stay as an alias
		claims.claim("variables", name, stored)
	}

	s.variables[stored] = target

	// Packages are initialised behind those that they import, so the first name is that of the value's maker.
	if s.variableOf[target] == "" {
		s.variableOf[target] = stored
	}
}

// The names of values of the standard library to which no variable points directly.
const (
	unnamedStatic = "std.unnamed"
	unnamedOnHeap = "std.unnamed.heap"
)

func (s *symbolTable) variableByName(name string) (target unsafe.Pointer, exists bool) {
	switch kind, _, _ := stringslite.Cut(name, "@"); kind {
	case unnamedStatic:
		target = boundAddress(name)
	case unnamedOnHeap:
		target = image.TargetOfWord(uintptr(boundAddress(name)))
	default:
		target = s.variables[name]
	}

	for i := 0; admission.onlyCompares && i < len(image.Variables()); i++ { // they have no values yet
		exists = exists || stringslite.HasPrefix(name+".", lastingName(image.Variables()[i].Name)+".")
	}
	return target, exists || target != nil
}

// indexCode lists the functions that are used as values, and the dictionaries that generic closures point to.
func (s *symbolTable) indexCode() {
	s.functions, s.functionOf = map[string]unsafe.Pointer{}, map[unsafe.Pointer]string{}

	// A literal has code in each function that has inlined its maker, and any of that will do: see the compiler's DGOrigin.
	eachNamedReference(runtime.DGReferenceFunction, func(name string, r runtime.DGReference) {
		stored := lastingName(name)
		claims.claim("functions", name, stored)

		// A method value has one code and may have two names. If the program may store it, later builds must have it.
		plain := catalogue.PlainMethodValue(stored)
		if s.functions[plain] = r.Address; s.functionOf[r.Address] != plain {
			s.functionOf[r.Address] = stored
		}
	})
	eachNamedReference(runtime.DGReferenceDictionary, func(name string, r runtime.DGReference) { s.noteVariable(name, unsafe.Pointer(&r.Address)) })
}

func (s *symbolTable) functionByName(name string) unsafe.Pointer {
	if code := s.functions[catalogue.PlainMethodValue(name)]; code != nil {
		return code
	}
	return boundAddress(name)
}

func (s *symbolTable) factOfFunction(code unsafe.Pointer) catalogue.Fact {
	name := s.functionOf[code]
	if name == "" {
		name = bindToBuild(runtime.FuncForPC(uintptr(code)).Name(), code)
	}
	return catalogue.Fact{Subject: catalogue.Function, Name: name}
}

// numberOf returns the number of the fact for some code or value. describe makes it, if there is none.
func (s *symbolTable) numberOf(target unsafe.Pointer, describe func(unsafe.Pointer) catalogue.Fact) uint64 {
	s.resolve()
	if s.numbers[target] == 0 {
		number := relyOn(describe(target))
		s.resolve()
		if s.numbers[target] == 0 {
			s.numbers[target] = number // the name leads to other code of the same literal
		}
	}
	return s.numbers[target]
}

// resolve finds the targets of the facts that have come since its last call.
func (s *symbolTable) resolve() {
	for ; s.resolved < len(names.Facts); s.resolved++ {
		var target unsafe.Pointer
		f := names.Facts[s.resolved]
		number := names.Number(f.Subject, f.Name)
		if f.Subject == catalogue.Variable && isOwnName(f.Name) {
			s.targets[number] = ownValues.resolve(f, number)
			continue
		}

		switch f.Subject {
		case catalogue.Variable:
			target, _ = s.variableByName(f.Name)
		case catalogue.Function:
			target = s.functionByName(f.Name)
			if target == nil {
				target = codeOfUnknownFunction()
			}
		}

		// The fact that only duties rely on must not stand for a method value that this build's program may store.
		s.targets[number] = target
		if s.numbers[target] == 0 && (!f.EndsWithClient() || s.functionOf[target] == f.Name) {
			s.numbers[target] = number
		}
	}
}
