package copies

// This file names the settings that the state replaces when a copy joins.
//
// A copy cannot compare its start-up values with the stored ones alone: those may be data that requests have
// changed since. So the state has a digest of each field as the first copy started with it. It has two, because
// earlier releases wrote and read one that tells only numbers, strings and lengths apart.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/typeinfo"
	"internal/runtime/maps"
	"internal/stringslite"
	"unsafe"
)

// wholeDigest precedes a field's path for the digest of all that it leads to. Earlier releases take that for the
// path of a field that they lack.
const wholeDigest = "#"

// digest follows ownSpine.list, with the world stopped.
func (l *spineListing) digest() {
	for _, s := range l.objects {
		for i := range s.fields {
			f := &s.fields[i]
			if f.isSetting {
				continue
			}

			own := digester{}.digest(f.typ, f.address)
			f.first, f.whole, f.variesByStart = shallowDigest(f.typ, f.address), own.sum, own.variesByStart
			f.isReadable = !own.isPartial
			if f.mayBeCredential() {
				f.texts = digester{onlyTexts: true}.digest(f.typ, f.address).sum
			}
		}
	}
	startUp.draws = nil
}

// shallowDigest is the same in all builds for equal numbers and strings, and for collections of equal length.
func shallowDigest(t *abi.Type, p unsafe.Pointer) uint64 {
	var content []byte
	switch kind := t.Kind(); {
	case typeinfo.IsNumberOrBool(kind):
		content = lite.BytesAt(p, t.Size())
	case kind == abi.String:
		content = []byte(*(*string)(p))
	case kind == abi.Slice:
		return uint64(len(*(*[]byte)(p)))
	case kind == abi.Map && *(**maps.Map)(p) != nil:
		return (*(**maps.Map)(p)).Used()
	}

	return digestOfText(string(content))
}

// A successor is what the program has put in the place of an object of the spine, as when it reloads its settings.
type successor struct {
	address unsafe.Pointer // nil if there is none, or it cannot be read like the object
	holder  *spineField    // the outermost pointer that the program has assigned
}

// findSuccessors precedes the graft. It returns those of the objects that the state no longer leads to.
func (l *spineListing) findSuccessors() map[*spineObject]successor {
	successors := map[*spineObject]successor{}
	for _, s := range l.objects { // each comes behind one that leads to it
		outer := successors[s]
		for i := range s.fields {
			f := &s.fields[i]
			if f.target == nil || f.target.isVariable || successors[f.target].address != nil {
				continue
			}

			next := successor{holder: outer.holder}
			if next.holder == nil {
				next.holder = f
			}
			if place := s.storedValue(f, outer); place != nil && !f.isSetting && f.pointsToWholeTarget() {
				if p := *(*unsafe.Pointer)(place); !member.IsStandIn(p) && l.byStart[startOfObject(p)] == nil {
					next.address = p
				}
			}

			// The hub may still have an object that nothing leads to.
			if shared := f.target.shared; shared == nil || next.address != nil && next.address != shared.Address() {
				successors[f.target] = next
			}
		}
	}
	return successors
}

// pointsToWholeTarget reports whether all fields of the target lie in the value that the field points to.
func (f *spineField) pointsToWholeTarget() bool {
	if f.typ.Kind() != abi.Pointer || *(*unsafe.Pointer)(f.address) != f.target.start {
		return false
	}
	for _, inner := range f.target.fields {
		if uintptr(inner.address)-uintptr(f.target.start)+inner.typ.Size() > f.typ.Elem().Size() {
			return false
		}
	}
	return true
}

// storedValue returns where the state has the value of a field, or nil.
func (s *spineObject) storedValue(f *spineField, next successor) unsafe.Pointer {
	switch offset := uintptr(f.address) - uintptr(s.start); {
	case next.address != nil:
		return unsafe.Add(next.address, offset)
	case s.shared != nil && offset+f.typ.Size() <= s.shared.Size():
		return unsafe.Add(s.shared.Address(), offset)
	}
	return nil
}

// compareFields finds the fields that the state lacks, and reports the settings that are about to be replaced.
func (s *spineObject) compareFields(encoded []byte, next successor) {
	stored := readStoredFields(encoded)
	for i := range s.fields {
		f := &s.fields[i]
		if f.isSetting {
			continue
		}
		f.isNew = s.shared != nil && stored.lack(f.path)

		first, known := stored.digests[f.path]
		value := s.storedValue(f, next)
		if !known || !f.isReadable || value == nil && s.shared != nil {
			continue
		}

		whole, hasWhole := stored.digests[wholeDigest+f.path]
		differs := hasWhole && whole != f.whole || !hasWhole && f.differsWithoutDigest(first, value)
		if differs && (value == nil || !f.equals(value)) {
			f.warnOfReplacement(next.holder)
		} else {
			f.adoptsDigest = !hasWhole && s.shared != nil
		}
	}
}

// equals reports whether the stored value is the one of this copy's start, so that nothing is lost.
func (f *spineField) equals(stored unsafe.Pointer) bool {
	d := digester{isStored: true}.digest(f.typ, stored)
	return !d.isPartial && d.sum == f.whole
}

// differsWithoutDigest judges a field of which an earlier release has stored only the shallow digest.
func (f *spineField) differsWithoutDigest(first uint64, stored unsafe.Pointer) bool {
	isCollection := f.typ.Kind() == abi.Map || f.typ.Kind() == abi.Slice
	if first != f.first {
		return isCollection || !f.variesByStart
	}

	// Other content of the same length may be a changed setting, or seed data that requests have changed. Only the
	// field's name or type can tell.
	if f.texts == 0 || f.variesByStart || stored == nil {
		return false
	}
	d, now := digester{isStored: true, onlyTexts: true}, stored
	if f.typ.Kind() == abi.Map {
		m := d.mapAt(*(**maps.Map)(stored))
		now = unsafe.Pointer(&m)
	}
	d = d.digest(f.typ, stored)
	return shallowDigest(f.typ, now) == first && !d.isPartial && d.sum != f.texts
}

// mayBeCredential reports whether the type or the name of a field says that it admits clients.
func (f *spineField) mayBeCredential() bool {
	for t, depth := f.typ, 0; t != nil && depth < 4; t, depth = t.Elem(), depth+1 {
		if isKeyOrCertificate(t) {
			return true
		}
	}

	var name []byte
	for _, letter := range []byte(f.name) {
		name = append(name, letter|0x20) // in lower case
		if letter == '.' {
			name = name[:0]
		}
	}
	for _, word := range [...]string{"key", "secret", "token", "passw", "credential", "cert", "admin", "allow"} {
		if stringslite.Index(string(name), word) >= 0 {
			return true
		}
	}
	return false
}

// warnOfReplacement prints no value, since that may be a secret. holder is that of a successor, or nil.
func (f *spineField) warnOfReplacement(holder *spineField) {
	if f.isListed {
		return
	}

	// A field of a successor is data, and only the pointer to that can follow the deployment.
	if holder == nil {
		holder = f
	}
	remedy := "If each copy is to keep its value, list " + holder.name + " in settings:."
	if f.isGenerated {
		remedy = "It stays shared although it is in settings, because this copy has generated a part of it."
	}
	warnOnce(f.name + " starts with another value than in the first copy, and the stored one replaces it.\n" +
		"\tIf that is intended, list " + f.name + " in shared: in distgear.yaml.\n\t" + remedy)
}
