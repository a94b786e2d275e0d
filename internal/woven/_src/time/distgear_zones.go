package time

// In a copy of a server, zones with the same content are one *Location, so that equal times are == in all copies.

import (
	"internal/distgear/copies"
	"runtime"
	"sync/atomic"
	"unsafe"
)

// Package member reads a Location as a Zone.
var (
	_ [unsafe.Offsetof(Location{}.zone)]byte   = [unsafe.Offsetof(copies.Zone{}.Offsets)]byte{}
	_ [unsafe.Offsetof(Location{}.tx)]byte     = [unsafe.Offsetof(copies.Zone{}.Changes)]byte{}
	_ [unsafe.Offsetof(Location{}.extend)]byte = [unsafe.Offsetof(copies.Zone{}.Rule)]byte{}
	_ [unsafe.Sizeof(zone{})]byte              = [unsafe.Sizeof(copies.Zone{}.Offsets[0])]byte{}
	_ [unsafe.Sizeof(zoneTrans{})]byte         = [unsafe.Sizeof(copies.Zone{}.Changes[0])]byte{}
)

// dgRecentZones has fixed zones by their offsets. It spares most calls of Parse the lock of package member.
var dgRecentZones [127]atomic.Pointer[Location]

func dgKeptFixedZone(name string, offset int) *Location {
	recent := &dgRecentZones[uint(offset+len(name))%uint(len(dgRecentZones))]
	l := recent.Load()
	if l == nil || l.name != name || l.zone[0].offset != offset {
		l = dgKeptZone(fixedZone(name, offset))
		recent.Store(l)
	}
	return l
}

func dgKeptZone(l *Location) *Location {
	return (*Location)(unsafe.Pointer(copies.KeepZone((*copies.Zone)(unsafe.Pointer(l)))))
}

// LoadLocationFromTZData also makes the results of LoadLocation.
func LoadLocationFromTZData(name string, data []byte) (*Location, error) {
	l, err := LoadLocationFromTZDataNative(name, data)
	if err == nil && runtime.DGIsCopy {
		l = dgKeptZone(l)
	}
	return l, err
}

// dgLocalOffsets returns those of a past year, which no update of the database changes.
func dgLocalOffsets() (winter, summer int) {
	_, winter = Date(2025, January, 15, 0, 0, 0, 0, &localLoc).Zone()
	_, summer = Date(2025, July, 15, 0, 0, 0, 0, &localLoc).Zone()
	return winter, summer
}
