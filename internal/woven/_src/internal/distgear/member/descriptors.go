package member

// This file keeps the numbers of descriptors apart between the processes, since the program may pass one on as a plain int.
//
// Home's numbers are below the size of its kernel's table. A member's begin at that size, plus an offset that differs
// between the members. Where a member cannot keep to that, and its goroutines use numbers, the user gets a warning.

import "runtime"

const (
	firstDescriptorTable = 64 // the size at which Linux begins

	// The offsets are multiples of firstDescriptorTable. They repeat after so many members, because select takes only
	// numbers below 1024.
	descriptorOffsets = 8

	// lookAtTableEvery applies until a goroutine at home has used a number. From then on each commit looks.
	lookAtTableEvery = 100 * millisecond

	// changeOfTable is the Function of a Change that has a new size of home's table.
	changeOfTable = "descriptors"
)

// These are set by package syscall, without which no program has the number of a descriptor.
var (
	// ReserveDescriptors occupies the free numbers below end. It reports false if it could not, or if some are in use.
	ReserveDescriptors func(end int, hasProgramBegun bool) (isComplete bool)

	// SizeOfDescriptorTable returns a number above all that this process has ever had open, or 0 if that is unknown.
	SizeOfDescriptorTable func() int
)

var descriptors = struct {
	homesTable int   // its size, as far as the members know
	lookAt     int64 // when home looks at it again
	overlap    bool  // this member may have a number that home has too
}{homesTable: firstDescriptorTable}

// watchDescriptors runs at home, before any code of the program.
func watchDescriptors() {
	if SizeOfDescriptorTable != nil {
		SizeOfDescriptorTable() // the first call opens a file
	}
}

// reserveDescriptors runs in a member, at its start and whenever home's table has grown.
func reserveDescriptors(homesTable int) {
	if ReserveDescriptors == nil {
		return
	}

	// Home's numbers come first, since the limit on open files may not allow the offset.
	hasBegun, offset := len(sites) > 0, int(self-2)%descriptorOffsets*firstDescriptorTable
	isComplete := ReserveDescriptors(homesTable, hasBegun)
	ReserveDescriptors(homesTable+offset, hasBegun)
	descriptors.overlap = descriptors.overlap || !isComplete
}

// NoteUnreservedDescriptors follows a limit on open files for which the member has given up its reserved numbers.
func NoteUnreservedDescriptors() { descriptors.overlap = true }

// reviewDescriptors is a part of each commit, which is the only way for a number to reach another process.
func reviewDescriptors() {
	usesNumbers := runtime.DGAnyHasDescriptor.Load()
	if usesNumbers && descriptors.overlap {
		descriptors.overlap = false
		warn("a goroutine in a member uses descriptors by number, and the same numbers may name other files at home; " +
			"pass the os.File between goroutines, not its number")
	}
	if !atHome || !role.sharesSurroundings() || SizeOfDescriptorTable == nil {
		return
	}

	// A member's goroutine may be the first to use a number, and pass it to home.
	now := runtime.DGNow()
	if !usesNumbers && now < descriptors.lookAt {
		return
	}
	descriptors.lookAt = now + lookAtTableEvery

	if size := SizeOfDescriptorTable(); size > descriptors.homesTable {
		descriptors.homesTable = size
		c := &Change{Function: changeOfTable, Numbers: []int{size}}
		c.remember()
		c.encode()
	}
}
