package syscall

// This file keeps, at home, the descriptors that are open for members, and closes those of a member that is gone.
//
// The kernel gives a closed descriptor's number out again at once, and a member's last requests may still be waiting
// to run. They would then read, write or close another file. So none begins after the member is gone, and one that
// has begun keeps its descriptors open. It keeps only those, since it may wait for ever.

import "sync"

// A dgOwned is a descriptor that is open for a member.
type dgOwned struct {
	fd    int
	owner uint32
	users int // the requests and starts of child processes under way
}

var dgOpenFor = struct {
	sync.Mutex
	descriptors map[int]*dgOwned
	gone        map[uint32]bool
}{descriptors: map[int]*dgOwned{}, gone: map[uint32]bool{}}

func dgNoteOpened(fd int, owner uint32) {
	dgOpenFor.Lock()
	defer dgOpenFor.Unlock()

	opened := &dgOwned{fd: fd, owner: owner}
	dgOpenFor.descriptors[fd] = opened
	opened.closeIfOrphaned()
}

// beginUse precedes a member's call, which must not be made unless the member is alive.
func (c *dgSyscall) beginUse(from uint32) (used []*dgOwned, isAlive bool) {
	dgOpenFor.Lock()
	defer dgOpenFor.Unlock()

	if dgOpenFor.gone[from] {
		return nil, false
	}
	if c.rule.trap == SYS_CLOSE {
		delete(dgOpenFor.descriptors, int(c.numbers[0]))
	}
	for i, number := range c.numbers {
		if d := dgOpenFor.descriptors[int(number)]; d != nil && c.rule.descriptors&(1<<i) != 0 {
			d.users++
			used = append(used, d)
		}
	}
	return used, true
}

func dgEndUse(used []*dgOwned) {
	dgOpenFor.Lock()
	defer dgOpenFor.Unlock()

	for _, d := range used {
		d.users--
		d.closeIfOrphaned()
	}
}

// DGKeepOpen precedes home's own use of a descriptor that a member has open here, by the member's number for it.
func DGKeepOpen(fd int) (release func()) {
	dgOpenFor.Lock()
	defer dgOpenFor.Unlock()

	d := dgOpenFor.descriptors[fd-dgFirstOfHome]
	if d == nil {
		return func() {}
	}
	d.users++
	return func() { dgEndUse([]*dgOwned{d}) }
}

func dgNoteAbandoned(fd int, owner uint32) {
	dgOpenFor.Lock()
	defer dgOpenFor.Unlock()

	if d := dgOpenFor.descriptors[fd]; d != nil && d.owner == owner {
		delete(dgOpenFor.descriptors, fd)
		dgCloseUnasked(fd)
	}
}

func dgCloseFilesOf(process uint32) {
	dgOpenFor.Lock()
	defer dgOpenFor.Unlock()

	dgOpenFor.gone[process] = true
	for _, d := range dgOpenFor.descriptors {
		d.closeIfOrphaned()
	}
}

// closeIfOrphaned runs under the lock of dgOpenFor. The member may have closed the descriptor during its use.
func (d *dgOwned) closeIfOrphaned() {
	if dgOpenFor.gone[d.owner] && d.users == 0 && dgOpenFor.descriptors[d.fd] == d {
		delete(dgOpenFor.descriptors, d.fd)
		dgCloseUnasked(d.fd)
	}
}
