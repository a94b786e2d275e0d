package member

// This file names the settings that the state replaces when a copy joins.
//
// A copy cannot compare its start-up values with the stored ones alone: those may be data that requests have
// changed since. So the state has a digest of each field as the first copy started with it. It has two, because
// earlier releases wrote and read one that tells only numbers, strings and lengths apart.

import (
	"internal/abi"
	"internal/distgear/catalogue"
	"internal/runtime/maps"
	"internal/stringslite"
	"unsafe"
)

// wholeDigest precedes a field's path for the digest of all that it leads to. Earlier releases take that for the
// path of a field that they lack.
const wholeDigest = "#"

// digestSpine follows listSpine, with the world stopped.
func digestSpine() {
	for _, s := range ownSpine.objects {
		for i := range s.fields {
			f := &s.fields[i]
			own := digester{}.digest(f.typ, f.address)
			f.first, f.whole, f.variesByStart = shallowDigest(f.typ, f.address), own.sum, own.variesByStart
			if f.isReadable = !own.isPartial; f.mayBeCredential() {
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
	case isNumberOrBool(kind):
		content = bytesAt(p, t.Size())
	case kind == abi.String:
		content = []byte(*(*string)(p))
	case kind == abi.Slice:
		return uint64(len(*(*[]byte)(p)))
	case kind == abi.Map && *(**maps.Map)(p) != nil:
		return (*(**maps.Map)(p)).Used()
	}

	return digestOfText(string(content))
}

// compareFields finds the fields that the state lacks, and reports the settings that are about to be replaced.
func (s *spineObject) compareFields(encoded []byte) {
	stored := readStoredFields(encoded)
	for i := range s.fields {
		f := &s.fields[i]
		f.isNew = stored.lack(f.path)

		first, known := stored.digests[f.path]
		offset := uintptr(f.address) - uintptr(s.start)
		if !known || !f.isReadable || offset+f.typ.Size() > s.shared.size {
			continue
		}
		value := unsafe.Add(s.shared.address, offset)

		whole, hasWhole := stored.digests[wholeDigest+f.path]
		differs := hasWhole && whole != f.whole || !hasWhole && f.differsWithoutDigest(first, value)
		if differs && !f.equals(value) {
			f.warnOfReplacement()
		} else {
			f.adoptsDigest = !hasWhole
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
	if f.texts == 0 || f.variesByStart {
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
		if name = append(name, letter|0x20); letter == '.' { // in lower case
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

// warnOfReplacement prints no value, since that may be a secret.
func (f *spineField) warnOfReplacement() {
	if f.isListed {
		return
	}

	remedy := "list " + f.name + " in own: and in dropped:"
	switch asListed := (catalogue.Rules{Dropped: []string{f.name}, Renamed: upgradeRules.Renamed}); {
	case f.owner == nil:
		remedy = "take " + f.name + " out of roots:, and list " + f.name + " in dropped:"
	case !asListed.Drops(f.storedName()):
		remedy = "list " + f.name + " in own:, and list " + f.storedName() + " in dropped:"
	}
	warnOnce(f.name + " starts with another value than in the first copy, and the stored one replaces it.\n" +
		"\tIf that is right, list " + f.name + " in shared: in distgear.yaml.\n" +
		"\tIf each copy is to keep its value, " + remedy + ". The old value stays readable in the state, and a rollback uses it again.")
}

// storedName returns the name of a struct's field as the catalogue has it.
func (f *spineField) storedName() string {
	owner, _, _ := stringslite.Cut(storedName(f.owner), "[")
	return owner + "." + storedNameOfField(f.owner, f.index)
}
