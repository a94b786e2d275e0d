package protocol

// This file has the roots under which copies keep their duties: the closures that another copy runs if theirs ends first.
// The hub treats them like any root. Each is a map, and package copies describes its entries.

// DutyRoot begins the paths of those roots. A number follows.
const DutyRoot = "distgear.duties."

// IsDutyRoot reports whether a path is that of a table of duties.
func IsDutyRoot(path string) bool {
	return len(path) > len(DutyRoot) && path[:len(DutyRoot)] == DutyRoot
}

// A DutyTable is what the Fields of such a root say. A later release may add to its end.
type DutyTable struct {
	Owner    uint32 // the copy that writes the table; 0: the table is gone, and its path is free
	IsUrgent bool   // it has what an heir does first: hang-ups, and goroutines that serve
	Culprit  uint64 // the duty in which the owner has crashed, or 0

	Parked     uint64 // the number of its duties that no copy runs for now
	ParkedSite string // the stored name of one of them

	// Builds names those that have had their try if the owner dies of a duty: its own, and the ones whose deaths it is
	// trying to end. A semicolon follows each. Older copies leave it out.
	Builds string
}

// DutyTable appends the Fields of a table's root.
func (w *Writer) DutyTable(t DutyTable) {
	w.Uint(uint64(t.Owner))
	w.Bool(t.IsUrgent)
	w.Uint(t.Culprit)
	w.Uint(t.Parked)
	w.Text(t.ParkedSite)
	w.Text(t.Builds)
}

// DutyTable reads them.
func (r *Reader) DutyTable() DutyTable {
	return DutyTable{Owner: uint32(r.Uint()), IsUrgent: r.Bool(), Culprit: r.Uint(), Parked: r.Uint(), ParkedSite: r.Text(), Builds: r.Text()}
}

// The identities of duties begin with a byte that no other identity of a copy does. The hub does not hash their last byte, so
// the duties of one cluster lie in one bucket. Duties that were made together are stored, read and removed together, and
// their closures are neighbours too. In a bucket of its own, each would cost the hub a page for each of those steps.
const (
	markOfDuty       = 0xff
	dutiesPerCluster = 32
)

// DutyIdentity appends the Identity of a duty's entry.
func (w *Writer) DutyIdentity(id uint64) {
	w.Byte(markOfDuty)
	w.Uint(id / dutiesPerCluster)
	w.Byte(byte(id % dutiesPerCluster))
}

// HashedPart returns the bytes of a copy's identity that choose its bucket.
func HashedPart(identity []byte) []byte {
	if len(identity) > 0 && identity[0] == markOfDuty {
		return identity[:len(identity)-1]
	}
	return identity
}
