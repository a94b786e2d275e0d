package copies

// This file lets settings follow the deployment.
//
// A setting is a field of the spine that the copy hides: see hidden.go. The stored types stay as they are without the
// key, so a field becomes a setting, and ceases to be one, without an upgrade. A struct of settings behind a pointer stays
// an object of the spine, so that data which points to it means each copy's own. A value with a part that the copy has
// drawn from crypto/rand is an ordinary shared field.
//
// A field that was shared before gives up its stored value in two steps, both within a turn:
//
//  1. The first copy that has it as a setting takes it out of its object's record. An older build that comes back then
//     finds a new field, and stores its own start-up value. The older copies that are running notice nothing.
//  2. Once every copy of the state has it as a setting, one of them erases the value. Any earlier, an older copy would
//     go on with an empty password.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/distgear/diff"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/distgear/spine"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// These precede the path of a field in the record of its object, as wholeDigest does. They are stored.
const (
	hiddenBy  = "=" // one entry for each copy that has the field as a setting, with its number
	leftOver  = "!" // the state still has a value
	generated = "~" // the stored value is random
)

// shortestDerived is the length from which a text may be a hash.
const shortestDerived = 16

// A settingsState is what the copy knows of the other copies, as of its latest turn.
type settingsState struct {
	copies []uint64 // their numbers, and its own; empty if the hub does not tell

	hasLeftovers bool // it has left stored values for older copies
}

var settings settingsState

// classify decides, for a field that the user has listed or that lies in a listed one, whether the copy hides it.
func (f *spineField) classify() {
	if !f.isSetting || f.pointsToSettings() {
		return
	}

	t, p := unwrap(f.typ, f.address)
	if t.Kind() == abi.Pointer && *(*unsafe.Pointer)(p) != nil {
		t, p = t.Elem(), *(*unsafe.Pointer)(p) // which may be an object of the spine by now
	}
	f.isGenerated = digester{}.digest(t, p).isDrawn
	f.isSetting = !f.isGenerated
}

// pointsToSettings reports whether a setting is a pointer to a struct whose fields are settings one by one.
func (f *spineField) pointsToSettings() bool {
	return f.typ.Kind() == abi.Pointer && isStructOfProgram(f.typ.Elem()) && startOfObject(*(*unsafe.Pointer)(f.address)) != nil
}

func isStructOfProgram(t *abi.Type) bool {
	return t.Kind() == abi.Struct && t.Size() > 0 && spineType(t).Origin != spine.Library
}

// leadsToSetting reports whether the user has listed a field of a struct, or of one that it holds or points to.
func leadsToSetting(t *abi.Type, visited map[*abi.Type]bool) bool {
	if t.Kind() == abi.Pointer {
		t = t.Elem()
	}
	if len(ownership.rules.Settings) == 0 || !isStructOfProgram(t) || visited[t] || isOfSpine(t) {
		return false
	}

	visited[t] = true
	for i, f := range t.StructType().Fields {
		if ownership.plan.Verdict(spineType(t), i).Setting == spine.ListedSetting || leadsToSetting(f.Typ, visited) {
			return true
		}
	}
	return false
}

// A recordEntry is a pair in the Fields of a protocol.Root.
type recordEntry struct {
	key   string
	value uint64
}

// A fieldRecord is the Fields of a protocol.Root.
type fieldRecord []recordEntry

func readRecord(encoded []byte) (record fieldRecord) {
	for r := (protocol.Reader{Rest: encoded}); len(r.Rest) > 0; {
		record = append(record, recordEntry{r.Text(), r.Uint()})
	}
	return record
}

func (r fieldRecord) encode() (w protocol.Writer) {
	for _, e := range r {
		w.Text(e.key)
		w.Uint(e.value)
	}
	return w
}

func (r fieldRecord) has(key string) bool {
	return len(lite.Filter(append(fieldRecord(nil), r...), func(e recordEntry) bool { return e.key == key })) > 0
}

func (r *fieldRecord) remove(isMeant func(recordEntry) bool) {
	*r = lite.Filter(*r, func(e recordEntry) bool { return !isMeant(e) })
}

// liesWithin reports whether a path is that of a value, or of a part of it.
func liesWithin(path, outer string) bool {
	rest, found := stringslite.CutPrefix(path, outer)
	return found && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

// An adoption is the memory in which a struct of settings has arrived, and to which data may point since. After the graft
// it gets the values of this copy's own struct, and its name.
type adoption struct {
	ownValue
	own unsafe.Pointer
}

// adoptStructsOfSettings pairs those that have no stored object by their path with the one that the stored pointer leads
// to. An earlier build has taken that for data, or its program has put it there.
func (j *joinState) adoptStructsOfSettings() (adopted []adoption) {
	isTaken := map[*member.Object]bool{}
	for _, s := range ownSpine.objects { // each comes behind one that leads to it
		for i := range s.fields {
			f := &s.fields[i]
			place := (*unsafe.Pointer)(s.storedValue(f, successor{}))
			if !f.isSetting || f.target == nil || f.target.shared != nil || place == nil || *place == nil || !f.pointsToWholeTarget() {
				continue
			}

			o, inner := objectAt(*place), f.target
			if inner.shared = o; o == nil || o.Address() != *place || isTaken[o] || !inner.matchesStored() {
				inner.shared = nil
				continue
			}

			var record fieldRecord
			for _, part := range inner.fields {
				record = append(record, recordEntry{part.path, part.first})
			}
			j.stored[inner.path], isTaken[o] = protocol.Root{Path: inner.path, Object: o.ID(), Fields: record.encode()}, true
			adopted = append(adopted, adoption{ownValue{f.expression, f.typ, *place, 0}, inner.start})
			diff.StoreLeaf(unsafe.Pointer(place), inner.start, true)
		}
	}
	return adopted
}

// compareSettings precedes the graft. It finds the pointers to structs of settings that the state lacks, and reports
// where the state or this copy has a generated value and the other has not.
func (s *spineObject) compareSettings(encoded []byte, next successor) (reasons []string) {
	record, stored := readRecord(encoded), readStoredFields(encoded)
	for i := range s.fields {
		f := &s.fields[i]
		isStored := !stored.lack(f.path)

		switch {
		case f.isSetting && next.holder != nil && !next.holder.isSetting && next.address != nil:
			warnOnce("the setting " + f.name + " keeps its stored value, because the program has replaced the struct around it")
		case f.isSetting && f.target != nil && isStored && !s.mayGiveUp(f, stored):
			f.target.isInWhole = true
		case f.isSetting && f.target != nil:
			place := s.storedValue(f, successor{})
			f.isNew = place == nil || *(*unsafe.Pointer)(place) != *(*unsafe.Pointer)(f.address)
			if f.isNew && s.shared != nil && (isStored || record.has(leftOver+f.path)) && !settings.areKnown(record, f.path) {
				reasons = append(reasons, "the setting "+f.name+" points to another struct than in the copies that share it; stop those before this one starts")
			}
		case f.isSetting && isStored && record.has(generated+f.path):
			warnOnce("an earlier copy has generated " + f.name + ", and this one was given a value, which counts from now on. " +
				"Copies that are running keep the generated one")
		case f.isGenerated && !isStored && record.has(hiddenBy+f.path):
			warnOnce("earlier copies were given a value for " + f.name + ", and this one has generated another, which the copies share from now on. " +
				"Copies that were given a value keep it")
		case f.isGenerated && isStored:
			f.warnOfDerived()
		}

		// The zero of a hidden part would replace this copy's value.
		for _, e := range record {
			path, isHidden := stringslite.CutPrefix(e.key, hiddenBy)
			if isHidden && !f.isSetting && isStored && path != f.path && liesWithin(path, f.path) && !record.has(f.path) {
				reasons = append(reasons, "the state lacks "+f.name+path[len(f.path):]+", and this build shares the struct around it whole; keep that field in settings")
			}
		}
	}
	return reasons
}

// warnOfDerived is for a generated value that the stored one is about to replace. A hash with a random salt looks like any
// other setting.
func (f *spineField) warnOfDerived() {
	var candidates string
	for _, s := range ownSpine.objects {
		for _, other := range s.fields {
			if other.isSetting && other.target == nil && mayBeDerived(other.typ, other.address) {
				candidates += ", " + other.name
			}
		}
	}
	if candidates != "" {
		warnOnce("this copy takes the stored " + f.name + " for the one that it has generated. A setting that start-up has computed from that, such as a hash, " +
			"no longer fits it: check " + candidates[len(", "):] + "; if none is, list " + f.name + " in shared: in distgear.yaml")
	}
}

func mayBeDerived(t *abi.Type, p unsafe.Pointer) bool {
	switch t.Kind() {
	case abi.String:
		text := *(*string)(p)
		for i := range len(text) {
			if !isOfEncoding(text[i]) && text[i] != '=' && text[i] != '$' {
				return false
			}
		}
		return len(text) >= shortestDerived
	case abi.Slice:
		return t.Elem().Kind() == abi.Uint8 && len(*(*[]byte)(p)) >= shortestDerived
	case abi.Array:
		return t.Elem().Kind() == abi.Uint8 && t.Len() >= shortestDerived
	}
	dynamic, value := unwrap(t, p)
	return dynamic.Kind() == abi.Pointer && *(*unsafe.Pointer)(value) != nil && isKeyOrCertificate(dynamic.Elem())
}

// areKnown reports whether all other copies have a field as a setting. An active copy is the only one that has joined.
func (st *settingsState) areKnown(record fieldRecord, path string) bool {
	for _, number := range st.copies {
		if number != uint64(thisCopy.number) && !lite.Contains(record, recordEntry{hiddenBy + path, number}) {
			return runtime.DGHasOneActive
		}
	}
	return len(st.copies) > 0 || runtime.DGHasOneActive
}

// A revision is what a turn changes about the settings of the state.
type revision struct {
	records               protocol.Writer
	erased, kept, ofWhole string // names, each behind a comma
}

// revise returns the record of an object as this copy's join leaves it, but for its new shared fields.
func (r *revision) revise(s *spineObject, encoded []byte) fieldRecord {
	record, stored := readRecord(encoded), readStoredFields(encoded)
	for i := range s.fields {
		f := &s.fields[i]
		if f.isNew && !f.isSetting {
			record.remove(func(e recordEntry) bool { return e.key == leftOver+f.path || e.key == generated+f.path })
		}
		if f.isNew && f.isGenerated {
			record = append(record, recordEntry{key: generated + f.path})
		}
		if !f.isSetting {
			continue
		}

		isStored := !stored.lack(f.path)
		if isStored && !s.mayGiveUp(f, stored) {
			r.ofWhole += ", " + f.name
			continue
		}
		record.remove(func(e recordEntry) bool {
			path := stringslite.TrimPrefix(stringslite.TrimPrefix(e.key, wholeDigest), generated)
			return liesWithin(path, f.path) || liesWithin(f.path, path)
		})

		// A struct of settings stays, so that the hub keeps it, and with it what a copy has generated.
		if f.target != nil {
			record.remove(func(e recordEntry) bool { return e.key == leftOver+f.path })
			if f.isNew {
				s.overwrite(&r.records, f, f.address)
			}
			continue
		}

		record.remove(func(e recordEntry) bool { return e.key == hiddenBy+f.path && !lite.Contains(settings.copies, e.value) })
		record = append(record, recordEntry{hiddenBy + f.path, uint64(thisCopy.number)})
		if isStored {
			r.forgetTargets(s.path + f.path + "*")
		}
		if isStored && !record.has(leftOver+f.path) {
			record = append(record, recordEntry{key: leftOver + f.path})
		}
		r.eraseIfUnused(s, f, &record)
	}
	return record
}

// mayGiveUp reports whether an older build would take its own value for a setting, once the record lacks that.
func (s *spineObject) mayGiveUp(f *spineField, stored storedFields) (may bool) {
	may = !s.isInWhole
	eachBeginning(f.path, func(outer string) {
		if _, isWhole := stored.digests[outer]; isWhole {
			for _, other := range s.fields {
				may = may && (!liesWithin(other.path, outer) || other.hasOnlySettings(deepestName))
			}
		}
	})
	return may
}

func (f *spineField) hasOnlySettings(depth int) bool {
	has := f.isSetting
	for i := 0; f.target != nil && depth > 0 && i < len(f.target.fields); i++ {
		has = has && f.target.fields[i].hasOnlySettings(depth-1)
	}
	return has
}

// forgetTargets takes the paths from what a setting has pointed to, or an older build would graft the old content onto its
// own map. A path cannot be deleted, so it gets an object that nothing leads to.
func (r *revision) forgetTargets(beginning string) {
	for path := range joining.stored {
		if stringslite.HasPrefix(path, beginning) && !ownSpine.hasPath(path) {
			nowhere := member.Share(describePrivate(runtime.DGNew(abi.TypeOf(""), unsafe.Sizeof(""))))
			r.records.Byte(protocol.RecordRoot)
			r.records.Root(protocol.Root{Path: path, Object: nowhere.ID()})
		}
	}
}

func (r *revision) eraseIfUnused(s *spineObject, f *spineField, record *fieldRecord) {
	switch {
	case !record.has(leftOver + f.path):
	case settings.areKnown(*record, f.path):
		s.overwrite(&r.records, f, runtime.DGNew(f.typ, f.typ.Size()))
		record.remove(func(e recordEntry) bool { return e.key == leftOver+f.path })
		r.erased += ", " + f.name
	default:
		r.kept += ", " + f.name
	}
}

// overwrite adds a record that sets the stored value of a hidden field.
func (s *spineObject) overwrite(w *protocol.Writer, f *spineField, value unsafe.Pointer) {
	m, low := asMemory(s.shared), offsetIn(s.shared, f.address)
	w.Record(protocol.RecordMemory, m.ID())
	all := storer{w: w, form: formOf(m.layout), id: m.ID(), elements: m.elements, low: low, high: low + f.typ.Size(), source: value, writesZeroes: true}
	for all.layer = range all.form.Layers {
		all.walk(all.form.top, 0, 0, m.elements, false)
	}
	w.Byte(protocol.ChangeEnd)
}

// zeroNumbers writes zeroes over the numbers of a part in a range, which begins with the value first.
func (s *storer) zeroNumbers(p *part, low, high uintptr, first uint64) {
	place, size := uintptr(p.Place(s.elements, first)), (high-low)/p.size*uintptr(p.Size)
	for done := uintptr(0); done < size && p.kind < catalogue.Counter; done += diff.ZeroRun {
		diff.EncodeRun(s.w, unsafe.Pointer(&diff.Zeroes), place+done, min(size-done, diff.ZeroRun))
	}
}

func (r *revision) report() {
	settings.hasLeftovers = r.kept != ""
	if r.erased != "" {
		warnOnce("the state no longer has the old values of " + r.erased[len(", "):] + ". The hub's log and its backups may still have them")
	}
	if r.ofWhole != "" {
		warnOnce("the old values of " + r.ofWhole[len(", "):] + " stay in the state, and a rollback uses them again, because earlier builds know the " +
			"struct around them only as a whole. They go once all fields of that struct are settings, and none is generated")
	}
	if r.kept != "" {
		warnOnce("the old values of " + r.kept[len(", "):] + " stay in the state while a copy runs that may use them")
	}
}

// eraseLeftovers is a part of a later turn. It erases the stored values whose last copy has ended.
func (*settingsState) eraseLeftovers(stored map[string]protocol.Root) {
	var r revision
	for _, s := range ownSpine.objects {
		root := stored[s.path]
		if s.shared == nil || root.Object != s.shared.ID() {
			continue
		}

		// A field that is in the record again has a new value, which the next copy that joins deals with.
		record, fields, before := readRecord(root.Fields), readStoredFields(root.Fields), len(r.records)
		for i := range s.fields {
			if f := &s.fields[i]; f.isSetting && f.target == nil && fields.lack(f.path) {
				r.eraseIfUnused(s, f, &record)
			}
		}
		if root.Fields = record.encode(); len(r.records) > before {
			r.records.Byte(protocol.RecordRoot)
			r.records.Root(root)
		}
	}

	member.SendRecords(r.records)
	r.report()
}
