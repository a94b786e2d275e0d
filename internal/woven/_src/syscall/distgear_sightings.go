package syscall

// This file helps to report the files that goroutines notice. member/sightings.go explains why.

import (
	"internal/bytealg"
	"internal/distgear/member"
	"unsafe"
)

// DGNoteEntries reports the regular files in a result of ReadDirent.
func DGNoteEntries(entries []byte) {
	var sightings []member.Sighting
	for len(entries) > 0 {
		length, _ := direntReclen(entries)
		inode, _ := direntIno(entries)
		kind, name := entries[unsafe.Offsetof(Dirent{}.Type)], entries[unsafe.Offsetof(Dirent{}.Name):length]
		if kind == DT_REG || kind == DT_UNKNOWN {
			sightings = append(sightings, member.SightingOfEntry(name[:bytealg.IndexByte(name, 0)], inode))
		}
		entries = entries[length:]
	}

	if len(sightings) > 0 {
		member.NoteSightings(sightings...)
	}
}

// DGStatusAtOpening is Fstat for a descriptor that was just opened, and reports whether it has succeeded. It does not
// ask home again for a status that has come with the descriptor.
func DGStatusAtOpening(fd int, status *Stat_t) bool {
	if d := dgDescriptorOf(fd); d != nil {
		if view := d.latestView(); view != nil {
			*status = view.status
			return true
		}
	}
	return Fstat(fd, status) == nil
}
