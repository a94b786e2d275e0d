package copies

// This file admits a build to a state, and records what a later build must keep as it is.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/image"
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/distgear/typeinfo"
	"internal/stringslite"
	"runtime"
)

// An admissionState says how far the build is admitted to the state.
type admissionState struct {
	onlyCompares  bool // the process gives its verdict and exits: see protocol.EnvCompare
	isGranted     bool // from then on, each new fact is compared before the changes that rely on it
	factsCompared int  // so many of names.Facts were
}

var admission admissionState

// admit is the part of the join that ends a copy which would misread the state. It returns the new fields for which it
// expects start-up values.
func (s *admissionState) admit() (ofSpine []gap) {
	refuseOtherProgram()
	a := judgeBuild()
	ofSpine = lite.Filter(a.gaps(), func(g gap) bool { return !g.matters() })

	a.enact()
	s.isGranted = true
	refuseState(s.conflictsOfFacts())
	return ofSpine
}

// judgeBuild ends a copy that must not join, and warns one that may. It adds nothing to the catalogue.
func judgeBuild() *amendment {
	a := describeBuild()
	refuseState(a.conflictsAtJoin())
	a.warnOfGaps()
	a.warnOfDrops()
	return a
}

// conflictsAtJoin returns all reasons against the result of describeBuild.
func (a *amendment) conflictsAtJoin() []string {
	reasons := append(claims.findClashes(), a.conflicts()...)
	for _, r := range thisCopy.roots {
		if upgradeRules.Drops(r.storedName()) {
			reasons = append(reasons, catalogue.StillListed("the root "+r.source))
		}
	}

	// A rollback may have been built anew, so a struct that the state has seen only gets a warning.
	for _, d := range a.definitions {
		if numberOfBuild() == 0 && !names.Has(d.Entry()) {
			for _, name := range names.Revivals(d, &upgradeRules) {
				reasons = append(reasons, catalogue.ConflictOfRevival(name))
			}
		}
	}
	return append(reasons, admission.conflictsOfFacts()...)
}

// numberOfBuild returns the number of the entry that this build has made at its first join, or 0.
func numberOfBuild() uint64 { return names.Number(catalogue.Build, symbols.buildName()) }

// warnOfDrops names what this build is the first to drop, and what it has although another has dropped it.
func (a *amendment) warnOfDrops() {
	for _, f := range names.NewDrops(&upgradeRules) {
		warnOnce(f.WarningOfDrop())
	}

	for _, d := range a.definitions {
		for _, name := range names.Revivals(d, &upgradeRules) {
			warnOnce(catalogue.WarningOfRevival(name))
		}
	}
	for _, r := range thisCopy.roots {
		if names.IsRevived(r.storedName(), &upgradeRules) {
			warnOnce(catalogue.WarningOfRevival(r.storedName()))
		}
	}
}

// recordDrops comes late in the join, so that a build that is refused drops nothing.
func recordDrops() {
	var entries []string
	for _, f := range names.NewDrops(&upgradeRules) {
		entries = append(entries, f.Entry())
	}
	publish(entries...)
}

// compareAndExit gives the verdict of admission.admit without running the program. The compiler knows the roots' types.
func (s *admissionState) compareAndExit() {
	s.onlyCompares = true
	eachNamedReference(runtime.DGReferenceRoot, func(name string, r runtime.DGReference) {
		for _, root := range thisCopy.roots {
			if root.source == name {
				root.typ = (*abi.Type)(r.Address).Elem()
				root.address = runtime.DGNew(root.typ, root.typ.Size())
			}
		}
	})
	thisCopy.roots = lite.Filter(thisCopy.roots, func(r *root) bool { return r.typ != nil }) // the others are in dead code

	refuseOtherProgram()
	refuseState([]string{thisCopy.unwatched})
	typeIndex.fill()
	symbols.indexCode()
	ownership.make()
	counters.readList()
	symbols.noteSentinels() // those that the compiler has initialised

	judgeBuild().warn()
	runtime.DGExit(0)
}

// guessOwnership corrects a verdict that was made without the values of interfaces, by what the state has.
func guessOwnership(t *abi.Type, field int, isOwn bool) bool {
	stored, name := names.Type(storedName(t)), storedNameOfField(t, field)
	isCertain := isOfSpine(t) && t.StructType().Fields[field].Typ.Kind() != abi.Interface
	if stored == nil || isCertain || ownership.plan.Verdict(spineType(t), field).Listed {
		return isOwn
	}
	return !stored.Shares(name) && (isOwn || lite.Contains(stored.Fields, catalogue.Field{Name: name}))
}

// describeBuild lists the roots, the types that they lead to, and this build's version of each stored type.
func describeBuild() *amendment {
	a := &amendment{facts: []catalogue.Fact{{Subject: catalogue.Build, Name: symbols.buildName()}}}
	a.facts = append(a.facts, names.RenamingNotes(symbols.buildName(), runtime.DGSetting(protocol.EnvRenamed))...)
	a.addModule()
	a.addPlainConstants()
	a.addLocalZone()
	a.addSecretsOfState()
	a.addNotesOfSpine()

	visited := map[*abi.Type]bool{}
	for _, r := range thisCopy.roots {
		a.facts = append(a.facts, catalogue.Fact{Subject: catalogue.Root, Name: r.storedName(), Value: storedName(r.typ)})
		a.addReachable(r.typ, visited)
	}
	for _, s := range ownSpine.objects {
		for _, f := range s.fields {
			t, _ := unwrap(f.typ, f.address)
			a.addReachable(t, visited)
		}
	}

	a.addStoredTypes()
	widenings.scanned = len(names.Types)
	return a
}

func (a *amendment) addStoredTypes() {
	for _, stored := range names.Types {
		if t := typeByName(stored.Name); t != nil {
			a.addType(t)
		}
	}
}

func (r *root) storedName() string { return upgradeRules.StoredName(r.source) }

// addReachable adds the program's types that a value can lead to, so that a conflict shows at the join. Types of
// other modules count only once a value has them: they lead to many that are never stored, and change often.
func (a *amendment) addReachable(t *abi.Type, visited map[*abi.Type]bool) {
	if t == nil || visited[t] || spineType(t).Origin != spine.Program {
		return
	}
	visited[t] = true

	a.addType(t)
	a.addReachable(t.Key(), visited)
	a.addReachable(t.Elem(), visited)
	if key := t.Key(); key != nil && key.Kind() == abi.Struct {
		a.facts = append(a.facts, factAbout(catalogue.KeyType, key))
	}
	if t.Kind() == abi.Struct {
		eachStoredField(t, func(_ string, f *abi.StructField, isOwn bool) {
			if !isOwn {
				a.addReachable(f.Typ, visited)
			}
		})
	}
}

// conflictsOfFacts compares the build with the facts that have come since its last call.
func (s *admissionState) conflictsOfFacts() (reasons []string) {
	widenings.noteNewTypes()

	joinedAt := numberOfBuild()
	for _, f := range names.Facts[s.factsCompared:] {
		warnOfOtherLocalZone(f)
		warnOfGap(f)
		s.factsCompared++
		if f.Subject == catalogue.Outgrown {
			reasons = append(reasons, widenings.conflictOfOutgrown(f))
			continue
		}

		// A build may lack what was added since its first join. If it lacks more, its lists have lost an entry.
		isLater := joinedAt != 0 && names.Number(f.Subject, f.Name) > joinedAt
		if value, exists := ownValueOf(f); exists || !isLater && !upgradeRules.Drops(f.Name) {
			reasons = append(reasons, f.Conflict(value, exists)+relativesOfLiteral(f))
		}
	}
	return reasons
}

// relativesOfLiteral lists what a missing function literal may have become. The user cannot guess those names.
func relativesOfLiteral(f catalogue.Fact) (text string) {
	owner, _, isLiteral := stringslite.Cut(f.Name, ".func")
	if f.Subject != catalogue.Function || !isLiteral || symbols.functionByName(f.Name) != nil {
		return ""
	}

	var lines []string
	for name, code := range symbols.functions {
		if stringslite.HasPrefix(name, owner+".func") {
			lines = append(lines, "\n\t\t"+image.PlaceOf(image.FrameAt(uintptr(code)+1))+" has "+name)
		}
	}
	lite.SortBy(lines, func(a, b string) bool { return a < b })
	for _, line := range lines {
		text += line
	}
	return text
}

// ownValueOf returns what this build would state of a fact's subject, if it has that.
func ownValueOf(f catalogue.Fact) (value string, exists bool) {
	switch f.Subject {
	case catalogue.Root:
		for _, r := range thisCopy.roots {
			if r.storedName() == f.Name {
				return storedName(r.typ), true
			}
		}
	case catalogue.Variable:
		if isOwnName(f.Name) {
			return ownValues.stateOf(f.Name)
		}
		target, found := symbols.variableByName(f.Name)
		return symbols.typeOfSentinel(target), found
	case catalogue.Function:
		exists = symbols.functionByName(f.Name) != nil
	case catalogue.Needed, catalogue.KeyType, catalogue.Pinned, catalogue.Leading:
		if t := typeByName(f.Name); t != nil {
			return factAbout(f.Subject, t).Value, true
		}
	}
	return "", exists
}

// relyOnType is relyOn for a fact about a type. It is quick the second time.
func relyOnType(subject catalogue.Subject, t *abi.Type) {
	if l := layoutOf(t); l.reliedOn&(1<<subject) == 0 {
		l.reliedOn |= 1 << subject
		relyOn(factAbout(subject, t))
	}
}

func factAbout(subject catalogue.Subject, t *abi.Type) catalogue.Fact {
	f := catalogue.Fact{Subject: subject, Name: storedName(t)}
	switch {
	case subject == catalogue.Pinned && dependsOnProcessor(t):
		f.Value = runtime.GOARCH + " " + hexadecimal(runtime.DGHashProbe())
	case subject == catalogue.Pinned:
		f.Value = hexadecimal(digestOfText(describeLayout(t)))
	case subject == catalogue.KeyType:
		f.Value = listFields(t)
	case subject == catalogue.Leading:
		f.Value = firstField(t)
	case t.Size() == 0:
		f.Value = "a value without size"
	case t.IsDirectIface():
		f.Value = "a single pointer"
	default:
		f.Value = "an ordinary value"
	}
	return f
}

// dependsOnProcessor reports whether a value means something else with another hash function, or without
// instructions for AES. Go chooses the former by the latter.
func dependsOnProcessor(t *abi.Type) bool {
	name := typeinfo.QualifiedName(t)
	return name == "hash/maphash.Seed" || stringslite.HasPrefix(name, "crypto/internal/fips140/aes")
}

func describeLayout(t *abi.Type) (text string) {
	t = elementOf(t)
	if storedKind(t) == catalogue.Struct {
		eachStoredField(t, func(name string, f *abi.StructField, _ bool) {
			text += name + " " + lite.Decimal(int(f.Offset)) + "{" + describeLayout(f.Typ) + "}"
		})
	}
	return text + lite.Decimal(int(t.Size()))
}

func firstField(t *abi.Type) (first string) {
	if t.Kind() == abi.Struct {
		eachStoredField(t, func(name string, f *abi.StructField, _ bool) {
			if f.Offset == 0 {
				first = name
			}
		})
	}
	return first
}

func listFields(t *abi.Type) (list string) {
	var fields []string
	if t.Kind() == abi.Struct {
		eachStoredField(t, func(name string, _ *abi.StructField, _ bool) { fields = append(fields, name) })
	}

	lite.SortBy(fields, func(a, b string) bool { return a < b })
	for _, name := range fields {
		list += " " + name
	}
	return "{" + stringslite.TrimPrefix(list, " ") + "}"
}
