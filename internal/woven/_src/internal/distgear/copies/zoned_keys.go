package copies

// This file has the keys of maps that contain a time zone other than UTC and the unassigned time.Local.
//
// The hub tells keys apart by the objects that they point to, and each copy has shared an object of its own for a
// zone: see zones.go. So a copy cannot compute the bytes under which the hub has such a key. It remembers them
// from the entry that it has got or made, and sends them again whenever it changes that entry. Builds of earlier
// releases, which compare zones by address, thus go on finding the keys that they have.

import (
	"internal/abi"
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/runtime/maps"
	"runtime"
	"unsafe"
)

// A zonedKey is a key of an entry that the hub has, or is going to get with the draft.
type zonedKey struct {
	key               unsafe.Pointer // as the program has it
	hash              uintptr
	encoded, identity string // as the hub has it; the entry keeps the objects alive that these name
}

// zonedKeys has those of one map. It has all of them if isComplete is set, and unseen is empty. That always
// holds for a map that is not lazy.
type zonedKeys struct {
	typ        *runtime.DGMapType
	seed       uintptr
	byHash     map[uintptr][]*zonedKey
	byIdentity map[string]*zonedKey

	isComplete bool
	unseen     map[string]bool // identities that other copies have assigned, and that this one has not fetched since
}

// eachZone visits the places in a key that point to a zone which is not stored by name.
func eachZone(t *abi.Type, p unsafe.Pointer, visit func(place **Zone)) {
	switch kind := t.Kind(); {
	case !t.Pointers():
	case kind == abi.Pointer && t.Elem() == zones.typ:
		if zone := *(*unsafe.Pointer)(p); zone != nil && !runtime.DGInImage(zone) {
			visit((**Zone)(p))
		}
	case kind == abi.Array:
		for offset := uintptr(0); offset < t.Size(); offset += t.Elem().Size() {
			eachZone(t.Elem(), unsafe.Add(p, offset), visit)
		}
	case kind == abi.Struct:
		for _, f := range t.StructType().Fields {
			if !f.Name.IsBlank() {
				eachZone(f.Typ, unsafe.Add(p, f.Offset), visit)
			}
		}
	case kind == abi.Interface:
		if dynamic, value := unwrap(t, p); dynamic != t {
			eachZone(dynamic, value, visit)
		}
	}
}

func hasZone(t *abi.Type, key unsafe.Pointer) (has bool) {
	eachZone(t, key, func(**Zone) { has = true })
	return has
}

// zonedKeys makes them at the first use, since most maps have none.
func (m *storedMap) zonedKeys() *zonedKeys {
	if m.zoned != nil {
		return m.zoned
	}

	m.zoned = &zonedKeys{
		typ: m.typ(), seed: runtime.DGSeed(), byHash: map[uintptr][]*zonedKey{}, byIdentity: map[string]*zonedKey{},
		isComplete: m.lazy == nil || m.lazy.missing != nil, unseen: map[string]bool{},
	}
	if m.lazy != nil {
		for identity := range m.lazy.missing {
			m.zoned.unseen[identity] = true
		}
	}
	return m.zoned
}

func (z *zonedKeys) find(key unsafe.Pointer) *zonedKey {
	for _, k := range z.byHash[z.typ.Hasher(key, z.seed)] {
		if z.typ.Key.Equal(key, k.key) {
			return k
		}
	}
	return nil
}

// add keeps the key, which must be a private copy.
func (z *zonedKeys) add(key unsafe.Pointer, encoded, identity []byte) {
	eachZone(z.typ.Key, key, func(zone **Zone) { (*zone).noteUseInKey() })

	// The hub may return only a digest of a longer identity, and that cannot be sent again.
	if len(identity) > protocol.LongIdentity {
		z.warn("has a key of more than 4 KiB with a time.Location. Equal times are not one key in all copies then; use UTC there")
		return
	}

	k := &zonedKey{key, z.typ.Hasher(key, z.seed), string(encoded), string(identity)}
	z.byHash[k.hash], z.byIdentity[k.identity] = append(z.byHash[k.hash], k), k
}

func (z *zonedKeys) remove(k *zonedKey) {
	delete(z.byIdentity, k.identity)
	z.byHash[k.hash] = lite.Without(z.byHash[k.hash], k)
	if len(z.byHash[k.hash]) == 0 {
		delete(z.byHash, k.hash)
	}
}

func (z *zonedKeys) warn(text string) {
	name, _ := runtime.DGTypeName(&z.typ.Type)
	warnOnce("a " + name + " " + text)
}

func (z *zonedKeys) cloneKey(key unsafe.Pointer) unsafe.Pointer {
	cloned := runtime.DGNew(z.typ.Key, z.typ.Key.Size())
	copyKey(z.typ.Key, cloned, key)
	return cloned
}

// encodeZonedKey is encodeKey for the assignment or deletion of a key with a zone.
func (m *storedMap) encodeZonedKey(encoded, identity *protocol.Writer, key unsafe.Pointer, isAssigned bool) {
	z := m.zonedKeys()
	if k := z.find(key); k != nil {
		*encoded, *identity = append(*encoded, k.encoded...), append(*identity, k.identity...)
		if !isAssigned {
			z.remove(k)
		}
		return
	}

	// A value in an interface may be shared already, with another copy's zone at the hub. Its clone is not.
	key = z.cloneKey(key)
	encodeKey(encoded, identity, layoutOf(z.typ.Key), key)
	if len(*identity) == 0 {
		*identity = append(*identity, *encoded...)
	}
	for z.byIdentity[string(*identity)] != nil {
		identity.Byte(0) // a second entry of an equal key has these bytes
	}
	if !isAssigned {
		return
	}

	eachZone(z.typ.Key, key, func(zone **Zone) {
		if !zones.isKept[*zone] {
			z.warn("has a key with a time.Location that the program has copied, or with one of more than " + lite.Decimal(mostZones) +
				". Equal times are not one key in all copies then; use UTC there")
		}
	})
	z.add(key, *encoded, *identity)
	if m.lazy != nil {
		m.lazy.setIdentity(key, string(*identity))
	}
}

// receiveZonedKey follows decodeKey. It returns the key under which this copy has the entry, or nil for the
// deletion of one that it lacks.
func (m *storedMap) receiveZonedKey(e protocol.Entry, key unsafe.Pointer) unsafe.Pointer {
	z, isAssigned := m.zonedKeys(), len(e.Element) > 0
	switch known := z.byIdentity[string(e.ID())]; {
	case known != nil:
		key = known.key
		z.remove(known)
	case !isAssigned && len(e.ID()) <= protocol.LongIdentity:
		return nil
	case z.find(key) == nil:
		key = z.cloneKey(key)
	default:
		// To merge the two entries would lose a value, so this one gets zones that equal no others.
		key = z.cloneKey(key)
		eachZone(z.typ.Key, key, func(zone **Zone) { *zone = (*Zone)(clone(zones.typ, unsafe.Pointer(*zone), 1)) })
		z.warn("has two entries for equal times in one time.Location, which builds of an earlier release of DistGear have stored. " +
			"A lookup finds either, and a range finds both; let the program delete one")
	}

	if isAssigned {
		z.add(key, e.Key, e.ID())
	}
	return key
}

// noteStale follows another copy's change of an entry in a lazy map.
func (z *zonedKeys) noteStale(identity string, exists bool, header *maps.Map) {
	if k := z.byIdentity[identity]; k != nil {
		z.remove(k)
	}

	switch {
	case !exists:
		delete(z.unseen, identity)
	case uint64(len(z.unseen)) > header.Used()/2+protocol.LazyEntries:
		z.isComplete, z.unseen = false, map[string]bool{} // a scan is cheaper by now
	default:
		z.unseen[identity] = true
	}
}

// zonedEntryOf is entryOf for a private copy of a key with a zone. It may release the lock.
func (m *lazyMap) zonedEntryOf(key unsafe.Pointer) *cachedEntry {
	for {
		z, e := m.shared.zonedKeys(), m.cache.find(m.typ, m.typ.Hasher(key, m.seed), key)
		switch k := z.find(key); {
		case e != nil && (e.element != nil || e.pinnedUntil == inOpenStep):
			return e
		case k != nil:
			isFound := m.fetch([]string{k.identity})
			if !isFound && z.byIdentity[k.identity] == k {
				z.remove(k) // the hub has it no longer
			}
		case !z.isComplete:
			m.scanForZonedKeys(z)
		case len(z.unseen) > 0:
			m.fetchUnseen(z)
		case e != nil:
			return e
		default:
			zones.absentKeys++
			m.noteAbsentKey()
			m.add("\xff"+lite.Decimal(zones.absentKeys), key, nil)
			if !m.typ.Key.Equal(key, key) {
				return m.cache.byIdentity["\xff"+lite.Decimal(zones.absentKeys)] // no lookup finds a NaN
			}
		}
	}
}

// scanForZonedKeys releases the lock. The hub finds a key only by its bytes, so the copy has to see all keys once.
func (m *lazyMap) scanForZonedKeys(z *zonedKeys) {
	clear(z.unseen)
	for cursor, more := uint64(0), true; more; {
		q := &query{of: m, cursor: cursor}
		q.send(protocol.QueryEntries, nil)
		member.Park(&q.done)
		cursor, more = q.cursor, q.cursor != 0
	}
	z.isComplete = true
}

// fetchUnseen fetches some of those keys, and releases the lock.
func (m *lazyMap) fetchUnseen(z *zonedKeys) {
	identities := someKeys(z.unseen)
	m.fetch(identities)
	for _, identity := range identities {
		delete(z.unseen, identity)
	}
}

// adoptZonedKey is receiveZonedKey for an entry that the cache lacks.
func (m *lazyMap) adoptZonedKey(e protocol.Entry, key unsafe.Pointer) unsafe.Pointer {
	key = m.shared.receiveZonedKey(e, key)

	// The key may be cached as absent, under another identity.
	if cached := m.cache.find(m.typ, m.typ.Hasher(key, m.seed), key); cached != nil {
		m.cache.remove(cached)
	}
	return m.shared.zoned.cloneKey(key) // an assignment writes to the cached one
}

// setIdentity gives a cached key the identity under which the hub is going to have it.
func (m *lazyMap) setIdentity(key unsafe.Pointer, identity string) {
	e := m.cache.find(m.typ, m.typ.Hasher(key, m.seed), key)
	if e == nil || e.identity == identity {
		return
	}

	if other := m.cache.byIdentity[identity]; other != nil {
		m.cache.remove(other) // it is absent
	}
	delete(m.cache.byIdentity, e.identity)
	e.identity, m.cache.byIdentity[identity] = identity, e
}
