package syscall

// This file has what a member knows of the files that it has open at home.

import (
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
	"sync"
)

// A dgDescriptor is a file that is open at home.
//
// An ordinary file that is open for reading only is read through the cache. Its position is kept
// here, until a call at home needs it; from then on only reads at an offset use the cache.
type dgDescriptor struct {
	atHome   int
	name     string
	ordinary bool // a file or folder, and not a pipe or device
	cached   bool
	file     dgFileID
	birth    uint64 // see DGIdentity
	ticket   uint64 // not 0 if it is borrowed; see dgLent

	// While home keeps the position, the field position follows it for the sake of checkpoints.
	following   sync.Mutex // held throughout a read or seek at home, and taken before moving
	movedAtHome bool       // another call may have moved it; never cleared

	moving        sync.Mutex // held throughout a read, and taken before mu
	keepsPosition bool
	position      int64

	mounted dgMounted

	mu   sync.Mutex
	view *dgView
}

var dgDescriptors struct {
	sync.Mutex
	open map[int]*dgDescriptor
}

// dgDescriptorOf returns nil unless fd is open at home.
func dgDescriptorOf(fd int) *dgDescriptor {
	if !DGIsOfHome(fd) {
		return nil
	}
	dgDescriptors.Lock()
	defer dgDescriptors.Unlock()

	return dgDescriptors.open[int(int32(fd))]
}

func (d *dgDescriptor) nameOrNothing() string {
	if d == nil {
		return ""
	}
	return d.name
}

// descriptor returns the file of the first argument, or nil.
func (c *dgSyscall) descriptor() *dgDescriptor { return dgDescriptorOf(int(c.numbers[0])) }

func (c *dgSyscall) openAtHome(name string) (uintptr, Errno) {
	const onlyPath = 0x200000 // O_PATH

	isCopy := c.rule.traits&dgPositioned != 0
	hasEffect := !isCopy
	if c.rule.trap == SYS_OPENAT {
		hasEffect = c.numbers[2]&dgOpensToChange != 0
	}

	before := member.News()
	fd, err, r := c.send(hasEffect)
	if err == dgIsPipe {
		dgBeforePipe(name)
		fd, err, r = c.send(true)
	}
	if err != 0 {
		return 0, err
	}

	flags, view := r.Uint(), &dgView{news: before + 1, madeAt: runtime.DGNow()} // send has added one
	status := &view.status
	copy(dgStatusBytes(status), r.Bytes())

	kind := status.Mode & S_IFMT
	d := &dgDescriptor{atHome: int(fd), name: name, ordinary: kind == S_IFREG || kind == S_IFDIR, view: view}
	d.file, d.birth = dgFileID{status.Dev, status.Ino}, r.Uint()
	d.mounted.takeOffer(&r)

	// The kernel's own files have the size 0, and may not be read at an offset.
	d.cached = kind == S_IFREG && status.Size > 0 && flags&(O_ACCMODE|O_DIRECT|onlyPath) == O_RDONLY
	d.keepsPosition = d.cached && !isCopy
	if !d.ordinary {
		member.Effect("opened the pipe or device " + name) // what is read from it may be gone
	}
	return uintptr(d.register()), 0
}

// register returns the descriptor that stands for d from now on.
func (d *dgDescriptor) register() int {
	dgDescriptors.Lock()
	defer dgDescriptors.Unlock()
	if dgDescriptors.open == nil {
		dgDescriptors.open = map[int]*dgDescriptor{}
	}
	dgDescriptors.open[dgFirstOfHome+d.atHome] = d
	return dgFirstOfHome + d.atHome
}

func (c *dgSyscall) close() (uintptr, Errno) {
	d := c.descriptor()
	defer d.unregister()
	return c.runAtHome()
}

// DGAbandon closes the descriptor of a file that stays open for the program, in another process.
func DGAbandon(fd int) {
	member.Released(fd)
	d := dgDescriptorOf(fd)
	if d == nil {
		dgCloseUnasked(fd)
		return
	}

	d.unregister()
	w := protocol.Writer{dgAbandonRequest}
	w.Uint(uint64(d.atHome))
	member.AskHome(w, false)
}

func (d *dgDescriptor) unregister() {
	if d != nil {
		d.mounted.close()
	}

	// Home may have given the number out again already.
	dgDescriptors.Lock()
	defer dgDescriptors.Unlock()
	if d != nil && dgDescriptors.open[dgFirstOfHome+d.atHome] == d {
		delete(dgDescriptors.open, dgFirstOfHome+d.atHome)
	}
}

func (c *dgSyscall) read() (uintptr, Errno) {
	d := c.descriptor()
	if !d.lockPosition() {
		return c.moveAtHome(d)
	}
	defer d.moving.Unlock()

	// The further a file has been read, the more of it is fetched ahead.
	n, err := d.readAt(c.bytes(1, c.numbers[2]), d.position, min(d.position, dgMostAhead))
	d.position += int64(n)
	return uintptr(n), err
}

func (c *dgSyscall) readAt() (uintptr, Errno) {
	d, offset := c.descriptor(), int64(c.numbers[3])
	if d == nil || !d.cached || offset < 0 {
		return c.runAtHome()
	}
	n, err := d.readAt(c.bytes(1, c.numbers[2]), offset, 0)
	return uintptr(n), err
}

func (c *dgSyscall) seek() (uintptr, Errno) {
	const fromStart, fromHere, fromEnd = 0, 1, 2

	d, offset, whence := c.descriptor(), int64(c.numbers[1]), c.numbers[2]
	if whence > fromEnd || !d.lockPosition() {
		return c.moveAtHome(d)
	}
	defer d.moving.Unlock()

	switch whence {
	case fromHere:
		offset += d.position
	case fromEnd:
		var status Stat_t
		if err := Fstat(int(c.numbers[0]), &status); err != nil {
			return 0, err.(Errno)
		}
		offset += status.Size
	}
	if offset < 0 {
		return 0, EINVAL
	}
	d.position = offset
	return uintptr(offset), 0
}

// moveAtHome reads or seeks at home, and notes the position to which that leads.
func (c *dgSyscall) moveAtHome(d *dgDescriptor) (uintptr, Errno) {
	if d == nil || !d.ordinary {
		return c.runAtHome() // a read from a pipe may wait, and must not hold up others
	}
	d.following.Lock()
	defer d.following.Unlock()

	result, err := c.runAtHome()
	switch {
	case err != 0:
	case c.rule.trap == SYS_READ:
		d.position += int64(result)
	default:
		d.position = int64(result)
	}
	return result, err
}

func (c *dgSyscall) stat() (uintptr, Errno) {
	if d := c.descriptor(); d != nil && c.pointers[1] != nil {
		if view := d.latestView(); view.isFresh() {
			copy(c.bytes(1, dgStatSize), dgStatusBytes(&view.status))
			return 0, 0
		}
	}
	return c.runAtHome()
}

// control is ioctl, with which programs ask whether a file is a terminal.
func (c *dgSyscall) control() (uintptr, Errno) {
	if d := c.descriptor(); d != nil && d.ordinary && (c.numbers[1] == TCGETS || c.numbers[1] == TIOCGWINSZ) {
		return 0, ENOTTY
	}
	return c.refuse()
}

// lockPosition locks the position, if that is kept here, and reports whether it is.
func (d *dgDescriptor) lockPosition() bool {
	if d == nil || !d.cached {
		return false
	}
	if d.moving.Lock(); !d.keepsPosition {
		d.moving.Unlock()
		return false
	}
	return true
}

// handOverPosition lets home keep the position from now on.
func (d *dgDescriptor) handOverPosition() {
	if !d.lockPosition() {
		return
	}
	defer d.moving.Unlock()

	rule := *dgRules[SYS_LSEEK]
	rule.traits &^= dgPositioned
	seek := dgSyscall{rule: &rule, numbers: [6]uintptr{uintptr(dgFirstOfHome + d.atHome), uintptr(d.position)}}
	seek.send(false)
	d.keepsPosition = false
}

// DGHandOver returns home's own number for a descriptor of this process that DGIsOfHome, or -1.
func DGHandOver(fd int) int { return dgPrepareDescriptor(fd, dgFcntlDup) }
