package member

// This file repeats in every member what the program changes about its process: the umask, limits,
// users and groups, and the root directory. Home makes each change first, and so orders them. A
// member that cannot follow ends the program, before any goroutine can have learnt of the change.

import (
	"internal/distgear/image"
	"internal/distgear/protocol"
)

// A Change is a call of a function of package syscall.
type Change struct {
	Function string
	Numbers  []int
	Path     string
}

// ApplyChange is set by package syscall. It changes this process, and is called with the lock held.
var ApplyChange func(c *Change) (result int, err error)

// A changeLog has what the program has changed about its process. Only home remembers changes.
type changeLog struct {
	list []*Change // what a new member has to repeat, in its order

	anyWithdrawn bool // a mapping that members had may have come to differ from its file; never cleared
	anyUnmapped  bool // this process has unmapped memory of the program; until then no key of a map is lost
}

var changes changeLog

// ChangeProcesses makes a change at home, where it must be called, and then in the members.
func ChangeProcesses(c *Change) (result int, err error) {
	lock()
	defer unlock()

	result, err = ApplyChange(c)
	if err == nil && role.sharesSurroundings() {
		c.remember()
		c.encode()
		commitNow()
	}
	return result, err
}

// ForbidMembers precedes a change that no member can repeat. It ends the program if that has
// members, and otherwise when one joins.
func ForbidMembers(function string) {
	lock()
	defer unlock()

	if !role.sharesSurroundings() {
		return
	}
	if len(peers.ready) > 0 {
		fail(image.DescribeCaller() + " calls syscall." + function + ", which would change only one of the program's processes; run it as one process")
	}
	c := &Change{Function: function}
	c.remember()
	c.encode() // a member may have its greeting, and not be ready yet
}

// rememberUmask lets the members begin with home's umask. No code of the program has run yet.
func rememberUmask() {
	if ApplyChange == nil {
		return
	}

	// The only way to read the umask is to set it, so the second call restores it.
	c := &Change{Function: "Umask", Numbers: []int{0}}
	c.Numbers[0], _ = ApplyChange(c)
	ApplyChange(c)
	c.remember()
}

// remember keeps a change for the members that join later.
func (c *Change) remember() {
	for i, earlier := range changes.list {
		if c.replaces(earlier) {
			changes.list[i] = c
			return
		}
	}
	changes.list = append(changes.list, c)
}

// replaces reports whether a member that repeats c can leave out an earlier change. Changes of users
// and groups cannot be left out: each may be allowed only after the one before.
func (c *Change) replaces(earlier *Change) bool {
	if c.Function != earlier.Function {
		return false
	}

	switch c.Function {
	case "Umask", changeOfTable:
		return true
	case "Setrlimit":
		return c.Numbers[0] == earlier.Numbers[0] // the same resource
	}
	return false
}

func (c *Change) encode() {
	w := beginNote(ofChange)
	w.Text(c.Function)
	w.Text(c.Path)
	w.Uint(uint64(len(c.Numbers)))
	for _, n := range c.Numbers {
		w.Uint(uint64(n))
	}
	endNoteToAll(&draft.output)
}

func (l *changeLog) encodeAll() {
	for _, c := range l.list {
		c.encode()
	}
}

func applyChange(r *protocol.Reader) {
	c := &Change{Function: r.Text(), Path: r.Text()}
	for range r.Uint() {
		c.Numbers = append(c.Numbers, int(r.Uint()))
	}

	if c.Function == changeOfTable {
		reserveDescriptors(c.Numbers[0])
	} else if _, err := ApplyChange(c); err != nil {
		fail("the program has called syscall." + c.Function + ", which " + describeProcess(self) + " cannot repeat: " + err.Error())
	}
}
