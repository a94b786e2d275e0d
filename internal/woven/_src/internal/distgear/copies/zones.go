package copies

// This file lets a copy know a time zone by its content. Go's == compares the zones of two times by address, so
// a copy keeps one *time.Location for each content. Package time returns that one, and so does every pointer that
// arrives from the state.
//
// The state still has an ordinary object for the zone of each copy that has stored one. A name in the catalogue
// would be simpler, but builds of earlier releases could not read such a time. zoned_keys.go deals with the hub,
// which tells keys apart by those objects.

import (
	"internal/abi"
	"internal/distgear/diff"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"unsafe"
)

// mostZones bounds the zones that a copy keeps, because a client can make time.Parse invent any number.
const mostZones = 1 << 15

// A Zone has the first fields of a time.Location, which checks that. The others are a cache.
type Zone struct {
	name    string
	Offsets []struct {
		name    string
		seconds int
		isDST   bool
	}
	Changes []struct {
		when   int64
		offset uint8
		_, _   bool
	}
	Rule string // for the time after the last change
}

type zoneContent struct {
	name  string
	rules uint64 // a digest
}

// A zoneName is what a copy knows about the zones with one name in the database of time zones.
type zoneName struct {
	versions int
	isInKey  bool
}

// A zoneTable has the zones that this copy keeps. isKept has exactly the values of byContent, which are never dropped.
type zoneTable struct {
	typ *abi.Type // time.Location; nil in a program without package time

	byContent map[zoneContent]*Zone
	isKept    map[*Zone]bool
	byName    map[string]zoneName
	recent    map[uint64]*Zone // the results of zones.own, by the ID of the stored object

	absentKeys int // numbers the cached entries of lazy maps that have no identity yet: see zonedEntryOf
}

var zones = zoneTable{
	byContent: map[zoneContent]*Zone{}, isKept: map[*Zone]bool{}, byName: map[string]zoneName{}, recent: map[uint64]*Zone{},
}

// SetZoneType is called by package time, with a nil *time.Location.
func SetZoneType(pointer any) { zones.typ = abi.TypeOf(pointer).Elem() }

// KeepZone returns this copy's zone with the content of a new one.
func KeepZone(z *Zone) *Zone {
	content := z.content()

	member.Lock()
	defer member.Unlock()
	return zones.keep(z, content)
}

func (z *Zone) content() zoneContent {
	rules := mixText(uint64(len(z.Offsets)), z.Rule)
	for _, o := range z.Offsets {
		rules = mix(mixText(rules, o.name), uint64(o.seconds))
		if o.isDST {
			rules = mix(rules, 1)
		}
	}
	for _, c := range z.Changes {
		rules = mix(mix(rules, uint64(c.when)), uint64(c.offset))
	}
	return zoneContent{z.name, rules}
}

func (t *zoneTable) keep(z *Zone, content zoneContent) *Zone {
	if kept := t.byContent[content]; kept != nil {
		return kept
	}
	if len(t.byContent) == mostZones {
		return z
	}

	t.byContent[content], t.isKept[z] = z, true
	if z.isOfDatabase() {
		known := t.byName[z.name]
		known.versions++
		known.record(z.name)
	}
	return z
}

func (z *Zone) isOfDatabase() bool { return len(z.Changes) > 1 || z.Rule != "" }

// noteUseInKey follows the arrival or the storing of a map's key with the zone.
func (z *Zone) noteUseInKey() {
	if known := zones.byName[z.name]; z.isOfDatabase() && !known.isInKey {
		known.isInKey = true
		known.record(z.name)
	}
}

func (n zoneName) record(name string) {
	zones.byName[name] = n
	if n.isInKey && n.versions > 1 {
		warnOnce("a map has keys with a time.Location whose rules differ between two copies, or between this copy and the state. Equal times are " +
			"two keys then; give all machines the same database of time zones, and use UTC in keys before that is updated")
	}
}

// own returns this copy's zone for a pointer from the state. The content of its object must have arrived.
func (t *zoneTable) own(z *Zone) *Zone {
	o := objectAt(unsafe.Pointer(z))
	if o == nil || o.Class() != protocol.Mixed || o.Type() != t.typ || o.Address() != unsafe.Pointer(z) {
		return z // time.UTC and time.Local are stored by name
	}

	own := t.recent[o.ID()]
	if own == nil {
		if len(t.recent) == mostZones {
			clear(t.recent)
		}
		own = t.keep(z, z.content())
		t.recent[o.ID()] = own
	}
	return own
}

// restoreZone follows the arrival of a pointer at a place. target is the type that it leads to, or nil.
func (d *restorer) restoreZone(place unsafe.Pointer, target *abi.Type) {
	switch z := (**Zone)(place); {
	case target != zones.typ || target == nil || *z == nil:
	case d.object != nil:
		arriving.zones = append(arriving.zones, z)
	default:
		*z = zones.own(*z) // the hub sends values behind all that they lead to
	}
}

func (d *restorer) restoreZoneInInterface(place unsafe.Pointer, static *abi.Type) {
	if t, word := unwrap(static, place); t.Kind() == abi.Pointer {
		d.restoreZone(word, t.Elem())
	}
}

// replaceZones is called when all objects of an update so far have their content. It changes the twins too,
// so the hub hears nothing of it.
func (u *updateState) replaceZones() {
	for _, place := range u.zones {
		own := zones.own(*place)
		if own != *place {
			diff.StoreLeaf(unsafe.Pointer(place), own, true)
		}
	}
	u.zones = nil
}
