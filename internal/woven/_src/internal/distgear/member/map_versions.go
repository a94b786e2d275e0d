package member

// This file ends a program run in which two processes change one map without synchronisation.
//
// Each log of a map takes the next version, and a fact carries that behind the log's entries. Whatever orders two changes
// also brings the first to the process of the second, so in a correct program each holder sees only rising versions. A
// version that does not rise comes from a process that lacked an earlier change. Every holder finds that before the commit
// lets one of its goroutines go on. A loss takes back a version together with its log.
//
// To ask only whether the receiver has a log would miss two commits that cross.

import (
	"internal/distgear/protocol"
	"runtime"
)

// factOfVersion is the key of a map's fact with its mapVersion.
const factOfVersion = 1

// A mapVersion names the latest log of a map. It is zero until the map changes while it is shared.
type mapVersion struct {
	number  uint64
	process uint32
}

// mostHurried is the number of logs that a process hurries for each type of map.
const mostHurried = 4

// beginVersion accompanies a new log.
//
// Some programs fill a small table at its first use, without a lock, and are right because no two workers get there in
// the same instant. Left to the next commit, that instant would last for a whole job. So the first logs leave soon.
func (m *sharedMap) beginVersion() {
	m.version = mapVersion{m.version.number + 1, self}
	m.isHurried = m.version.number <= mostHurried && hasVersions() && mapLogs.hurried[m.typ] < mostHurried
	if m.isHurried {
		mapLogs.hurried[m.typ]++
		if !runtime.DGSteps { // or the log waits for the end of its step
			commitWithin(soon)
		}
	}
}

// hasVersions is false in a copy, which has its own guard, and in the race mode, which names both lines.
func hasVersions() bool { return !runtime.DGIsCopy && !settings.race }

// encodeVersion follows the entries of a log.
func (m *sharedMap) encodeVersion() {
	if !hasVersions() {
		return
	}
	if m.isHurried {
		wakeAll()
		commitWithin(soon)
	}

	w := &mapLogs.scratch.version
	w.Uint(m.version.number)
	w.Uint(uint64(m.version.process))
	draft.maps.Fact(m.id, factOfVersion, *w)
	*w = (*w)[:0]
}

func (m *sharedMap) applyVersion(r *protocol.Reader) {
	next := mapVersion{r.Uint(), uint32(r.Uint())}
	if next.number <= m.version.number && next != m.version {
		fail("concurrent map writes: " + describeProcess(m.version.process) + " and " + describeProcess(next.process) + " have changed " +
			m.describe(0) + " without synchronisation; run with -race to find both lines, and then guard the map with a lock, " +
			"or list the goroutines that change it in the setting home")
	}
	m.version, m.former = next, nil
}
