package copies

// This file keeps a copy's view of the catalogue, and adds what the copy is about to store. Package catalogue
// has the stored form.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"runtime"
	"unsafe"
)

var (
	// names has all entries that the hub has sent so far. It only grows, and an entry never changes its meaning.
	names catalogue.Catalogue

	// upgradeRules has the lists of distgear.yaml, and the renamings of modules.go. It is constant from the join on.
	upgradeRules catalogue.Rules
)

func configureUpgrade() {
	configureSecrets()
	upgradeRules.Dropped = lite.SplitList(runtime.DGSetting(protocol.EnvDropped))
	upgradeRules.Added = lite.SplitList(runtime.DGSetting(protocol.EnvAdded))
	upgradeRules.Empty = lite.SplitList(runtime.DGSetting(protocol.EnvEmpty))
	upgradeRules.Renamed = catalogue.ParseRenamings(runtime.DGSetting(protocol.EnvRenamed))
}

func applyNames(m *protocol.Message) {
	for r := (protocol.Reader{Rest: m.Body}); len(r.Rest) > 0; {
		isUnderstood := names.Add(r.Text())
		if !isUnderstood {
			refuseState([]string{"a later release of DistGear has written to it; build the program with that release"})
		}
	}

	// The program's variables get their stored names when it is initialised.
	if !thisCopy.hasBegun {
		followMajorVersion()
	}
}

// publish returns when the catalogue has some entries. It keeps the lock, because its caller is amid a step. That
// costs a round trip once in the life of a state, and most entries are made when a build first joins.
func publish(entries ...string) {
	isNew := func(entry string) bool { return !names.Has(entry) }
	entries = lite.Filter(entries, isNew)
	if len(entries) == 0 {
		return
	}

	sendEntries(entries...)

	// Entries change nothing that earlier messages mean, so they may be applied ahead of those.
	member.LookAhead(func(m *protocol.Message) bool {
		if m.Kind == protocol.Names {
			applyNames(m)
			entries = lite.Filter(entries, isNew)
		}
		return len(entries) == 0
	})
}

// sendEntries does not wait for the catalogue to have the entries.
func sendEntries(entries ...string) {
	var body protocol.Writer
	for _, entry := range entries {
		body.Text(entry)
	}
	member.Send(&protocol.Message{Kind: protocol.Names, Body: body})
	member.Flush()
}

// An amendment collects the entries that this copy wants to add to the catalogue.
type amendment struct {
	definitions []*catalogue.Definition // each behind those that lie within it
	types       []*abi.Type             // of each definition
	constants   []*catalogue.Constants
	facts       []catalogue.Fact
	secrets     map[string]bool // by stored name: true to hide, false to show again
	listed      map[*abi.Type]bool
	targets     []*abi.Type // of pointers and slices; they wait, because the present struct may lie within one
}

func (a *amendment) addType(t *abi.Type) {
	a.define(t)
	for ; len(a.targets) > 0; a.targets = a.targets[1:] {
		a.define(a.targets[0])
	}
}

func (a *amendment) define(t *abi.Type) {
	if a.listed[t] {
		return
	}
	if a.listed == nil {
		a.listed = map[*abi.Type]bool{}
	}
	a.listed[t] = true

	d := &catalogue.Definition{Name: storedName(t), Kind: storedKind(t), Foreign: spineType(t).Origin != spine.Program}
	d.IsReleased = isReleased(t)
	switch {
	case d.Kind.IsNumber():
		d.Size = uint64(t.Size())
	case d.Kind == catalogue.Array:
		d.Size, d.Elem = uint64(t.Len()), storedName(t.Elem())
		a.define(t.Elem())
	case d.Kind == catalogue.Map:
		d.Key, d.Elem = storedName(t.Key()), storedName(t.Elem())
	case d.Kind == catalogue.Func:
		d.Elem = signatureOf(t.FuncType())
	case d.Kind == catalogue.Struct:
		d.IsCut = closedFormOf(t) != nil
		eachStoredField(t, func(name string, f *abi.StructField, isOwn bool) {
			d.Fields = append(d.Fields, catalogue.Field{Name: name})
			if !isOwn {
				d.Fields[len(d.Fields)-1].Type = storedName(f.Typ)
				a.define(f.Typ)
			}
		})
		if typeinfo.QualifiedName(t) == "sync/atomic.Pointer" {
			a.addTarget(t.StructType().Fields[0].Typ.Elem().Elem()) // of [0]*T
		}
	case t.Elem() != nil:
		d.Elem = storedName(t.Elem())
		a.addTarget(t.Elem())
	}
	a.definitions, a.types = append(a.definitions, d), append(a.types, t)
	a.addConstants(t)
	a.addSecretsOf(t)
}

// addTarget is for the type behind a pointer. An object names only the elements of its arrays, and numbers may have been
// allocated as bytes.
func (a *amendment) addTarget(t *abi.Type) {
	if t.Kind() == abi.Array || typeinfo.IsNumberOrBool(t.Kind()) {
		a.targets = append(a.targets, t)
	}
}

func (a *amendment) conflicts() (reasons []string) {
	for _, d := range a.definitions {
		if upgradeRules.Drops(d.Name) {
			reasons = append(reasons, d.Name+" is listed in dropped:, and this build stores it; give the type a new name, or take it off the list")
		}
		reasons = append(reasons, names.Conflicts(d, &upgradeRules, admission.isGranted)...)
	}
	for _, f := range a.facts {
		if number := names.Number(f.Subject, f.Name); number != 0 {
			reasons = append(reasons, names.FactAt(number).Conflict(f.Value, true))
		}
	}

	reasons = append(reasons, a.conflictsOfGaps()...)
	ofConstants, _ := a.compareConstants()
	return append(append(reasons, ofConstants...), a.conflictsOfWidenings()...)
}

// warn says what the user should know of an amendment without conflicts, before the catalogue has it.
func (a *amendment) warn() {
	_, warnings := a.compareConstants()
	if numberOfBuild() == 0 {
		warnings = append(warnings, a.warningsOfWidenings()...)
	}
	for _, warning := range warnings {
		warnOnce(warning)
	}
	a.warnOfGaps()

	for i, d := range a.definitions {
		if t := a.types[i]; unsafe.Pointer(t) == boundAddress(d.Name) && names.Type(d.Name) == nil {
			warnOfBinding("a value of the type " + nameInBuild(t))
		}
	}
}

// enact adds the entries, or ends the copy.
func (a *amendment) enact() {
	refuseState(a.conflicts())
	a.warn()

	entries := append(a.entriesOfSecrets(), a.notesOfEmptyMaps()...)
	for _, d := range a.definitions {
		entries = append(entries, d.Entry())
	}
	for _, own := range a.constants {
		for _, note := range own.Notes() {
			entries = append(entries, note.Entry())
		}
	}
	for _, f := range a.facts {
		entries = append(entries, f.Entry())
	}
	publish(entries...)

	refuseState(a.conflicts()) // another build may have come first

	entries = nil
	for _, w := range a.widenings() {
		for _, d := range w.Definitions() {
			if names.Type(d.Name) == nil {
				entries = append(entries, d.Entry())
			}
		}
	}
	publish(entries...)
}

// relyOn adds a fact, and returns its number.
func relyOn(f catalogue.Fact) uint64 {
	(&amendment{facts: []catalogue.Fact{f}}).enact()
	return names.Number(f.Subject, f.Name)
}

// storedType returns the catalogue's type for one of this build. It has all fields of that.
func storedType(t *abi.Type) *catalogue.Type {
	l := layoutOf(t)
	if l.stored == nil {
		var a amendment
		a.addType(t)
		a.enact()
		l.stored = names.Type(storedName(t))
	}
	return l.stored
}

var storedKinds = [...]catalogue.Kind{
	abi.Bool: catalogue.Bool, abi.Float32: catalogue.Float, abi.Float64: catalogue.Float, abi.Complex64: catalogue.Complex,
	abi.Complex128: catalogue.Complex, abi.Array: catalogue.Array, abi.Chan: catalogue.Chan, abi.Func: catalogue.Func,
	abi.Interface: catalogue.Interface, abi.Map: catalogue.Map, abi.Pointer: catalogue.Pointer, abi.Slice: catalogue.Slice,
	abi.String: catalogue.String, abi.Struct: catalogue.Struct, abi.UnsafePointer: catalogue.Pointer,
}

func storedKind(t *abi.Type) catalogue.Kind { return layoutOf(t).kind }

func findStoredKind(t *abi.Type) catalogue.Kind {
	switch kind, name := t.Kind(), typeinfo.QualifiedName(t); {
	case name == "runtime.DGCounter":
		return catalogue.Counter
	case name == "runtime.DGTickets":
		return catalogue.Tickets
	case name == "weak.Pointer":
		return catalogue.Weak
	case typeinfo.LockKindOf(t) != typeinfo.NoLock:
		return catalogue.Lock
	case abi.Int <= kind && kind <= abi.Int64:
		return catalogue.Int
	case abi.Uint <= kind && kind <= abi.Uintptr:
		return catalogue.Uint
	default:
		return storedKinds[kind]
	}
}

// eachStoredField visits the fields of a struct that the catalogue lists, with the names that they have there.
func eachStoredField(t *abi.Type, visit func(name string, f *abi.StructField, isOwn bool)) {
	for i := range t.StructType().Fields {
		f := &t.StructType().Fields[i]
		if f.Typ.Size() == 0 || f.Name.IsBlank() || isOnlyForRuns(t, i) {
			continue
		}

		if i == 0 && typeinfo.IsClosure(t) {
			f = &abi.StructField{Name: f.Name, Typ: abi.TypeOf(funcValue{}.code)} // Go declares the code as a number
		}

		name := storedNameOfField(t, i)
		isOwn := isOwnField(t, i) && !isLateField(t, i)
		if admission.onlyCompares {
			isOwn = guessOwnership(t, i, isOwn)
		}
		visit(name, f, isOwn)
	}
}

func storedNameOfField(t *abi.Type, i int) string {
	name := t.StructType().Fields[i].Name.Name()
	if len(upgradeRules.Renamed) == 0 {
		return name
	}
	return upgradeRules.StoredField(storedName(t), name)
}
