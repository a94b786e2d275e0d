package poll

// This file puts a private file that is open for reading into a checkpoint, and opens it again where the goroutine
// resumes.

import (
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"syscall"
	"unsafe"
)

func init() {
	member.SaveDescriptor = func(p unsafe.Pointer) ([]byte, int, string) {
		state, refusal := (*FD)(p).dgSave()
		return state, (*FD)(p).Sysfd, refusal
	}
	member.RestoreDescriptor = func(p unsafe.Pointer, state []byte) bool { return (*FD)(p).dgRestore(state) }
	member.AbandonDescriptor = func(p unsafe.Pointer) { (*FD)(p).dgAbandon() }
}

// A dgSource describes an ordinary file or folder that a member has opened for reading. Each process has its own.
type dgSource struct {
	path      string // absolute, or "" if only this machine has the file
	flags     int
	identity  syscall.DGIdentity
	listing   dgListing
	retention syscall.DGRetention

	position func() (int64, bool)
	loss     string // unless empty, why the file could not be opened again; the FD's descriptor is then dgLost
}

// A dgListing says how far a folder has been read. A position within a folder cannot be restored: some file
// systems count the entries, which may have changed.
type dgListing byte

const (
	dgUnlisted dgListing = iota
	dgPartlyListed
	dgListed
)

// The kinds of saved descriptors.
const (
	dgSavedClosed byte = iota
	dgSavedStandard
	dgSavedSource
)

const dgLost = -2

// DGOpenedToRead follows the opening of a file by its path.
func (fd *FD) DGOpenedToRead(path string, flags int) {
	if identity, isOrdinary := syscall.DGIdentify(fd.Sysfd); isOrdinary {
		fd.dgSource = &dgSource{path: member.AbsolutePath(path), flags: flags, identity: identity, position: syscall.DGPositionFinder(fd.Sysfd)}
	}
}

func (fd *FD) dgNoteWrapped() { member.Wrapped(fd.Sysfd, unsafe.Pointer(fd)) }

// dgNoteUse precedes the use of a descriptor in the process that has it open.
func (fd *FD) dgNoteUse() {
	switch {
	case fd.Sysfd == dgLost && fd.dgSource != nil:
		member.FailForLostFile(fd.dgSource.path, fd.dgSource.loss)
	case !member.FollowsEffects || fd.Sysfd < 0:
	case fd.dgSource == nil || runtime.DGIsShared(unsafe.Pointer(fd)):
		member.UseDescriptor(fd.Sysfd)
	}
}

func (fd *FD) ReadDirent(buf []byte) (int, error) {
	n, err := fd.ReadDirentNative(buf)
	if n > 0 && member.WantsSightings() {
		syscall.DGNoteEntries(buf[:n])
	}
	if n == 0 && err == nil {
		fd.dgNoteListing(dgListed)
	} else {
		fd.dgNoteListing(dgPartlyListed)
	}
	return n, err
}

func (fd *FD) dgNoteListing(listing dgListing) {
	if s := fd.dgSource; s != nil && s.identity.IsFolder {
		s.listing = listing
	}
}

// dgSave runs under the lock of package member. If it returns no state, the refusal may add a clause to the name
// of the file.
func (fd *FD) dgSave() (state []byte, refusal string) {
	var w protocol.Writer
	w.Bool(fd.isFile)

	s := fd.dgSource
	switch {
	case fd.fdmu.state == mutexClosed:
		return append(w, dgSavedClosed), ""
	case fd.fdmu.state != 0:
		return nil, ", which is in use"
	case 0 <= fd.Sysfd && fd.Sysfd <= 2:
		return append(w, dgSavedStandard), ""
	case s == nil || s.path == "":
		return nil, ""
	case s.listing == dgPartlyListed:
		return nil, ", a directory that it has listed in part"
	}

	position, isKnown := s.position()
	if !isKnown {
		return nil, ", whose position it shares"
	}
	if s.loss == "" && !member.Apart {
		if s.retention.Ticket == 0 && !s.identity.IsAt(s.path) {
			return nil, ", which has been removed or renamed"
		}
		s.identity.AddBirth(fd.Sysfd)
	}

	w.Byte(dgSavedSource)
	w.Text(s.path)
	w.Byte(byte(s.listing))
	w.Bool(s.identity.IsFolder)
	for _, n := range [...]uint64{
		s.identity.Device, s.identity.Inode, s.identity.Birth,
		s.retention.Ticket, uint64(s.retention.Process), uint64(s.retention.Descriptor),
		uint64(s.flags), uint64(position),
	} {
		w.Uint(n)
	}
	return w, ""
}

// dgRestore reads what dgSave writes, and reports whether the file has to be closed.
func (fd *FD) dgRestore(state []byte) bool {
	r := protocol.Reader{Rest: state}
	fd.isFile, fd.isBlocking = r.Bool(), 1
	switch r.Byte() {
	case dgSavedClosed:
		fd.fdmu.state = mutexClosed
		return false
	case dgSavedStandard:
		return false
	}

	s := &dgSource{path: r.Text(), listing: dgListing(r.Byte())}
	s.identity = syscall.DGIdentity{IsFolder: r.Bool(), Device: r.Uint(), Inode: r.Uint(), Birth: r.Uint()}
	s.retention = syscall.DGRetention{Ticket: r.Uint(), Process: int(r.Uint()), Descriptor: int(r.Uint())}
	s.flags = int(r.Uint())
	position := int64(r.Uint())

	fd.dgSource = s
	if fd.Sysfd, s.loss = s.open(position); s.loss != "" {
		s.position = func() (int64, bool) { return position, true }
	} else {
		s.position = syscall.DGPositionFinder(fd.Sysfd)
		fd.dgNoteWrapped()
	}
	return true
}

func (s *dgSource) open(position int64) (descriptor int, loss string) {
	const replaced = "has been removed or replaced since"

	path, flags := s.path, s.flags|syscall.O_CLOEXEC
	if s.retention.Ticket != 0 {
		path, flags = s.retention.Path(), flags&^syscall.O_NOFOLLOW
	}
	if !s.identity.IsAt(path) {
		return dgLost, replaced // it may be a pipe by now, whose opening would wait
	}

	err := ignoringEINTR(func() (err error) {
		descriptor, err = syscall.Open(path, flags, 0)
		return err
	})
	if err != nil {
		return dgLost, "cannot be opened again: " + err.Error()
	}

	found, _ := syscall.DGIdentify(descriptor)
	if found.AddBirth(descriptor); found != s.identity {
		loss = replaced
	} else if err := s.advance(descriptor, position); err != nil {
		loss = "cannot be read again: " + err.Error()
	}
	if loss != "" {
		syscall.DGAbandon(descriptor)
		return dgLost, loss
	}
	return descriptor, ""
}

// advance brings a new descriptor to the place at which the old one was.
func (s *dgSource) advance(descriptor int, position int64) (err error) {
	if s.listing == dgListed {
		entries := make([]byte, 64<<10)
		for n := 1; n > 0 && err == nil; {
			n, err = ignoringEINTRIO(syscall.ReadDirent, descriptor, entries)
		}
	} else if position != 0 {
		_, err = syscall.Seek(descriptor, position, 0)
	}
	return err
}

// dgAbandon closes what the goroutine has opened again elsewhere. The finalizer then finds nothing to do.
func (fd *FD) dgAbandon() {
	if !fd.fdmu.increfAndClose() {
		return // the finalizer may be closing it just now
	}
	if fd.dgSource != nil && fd.Sysfd >= 0 {
		syscall.DGAbandon(fd.Sysfd)
	}
	fd.Sysfd, fd.fdmu.state = -1, mutexClosed
}

// dgCloseSource is DGClose for a file that has a source.
func (fd *FD) dgCloseSource(closeFile func() error) (err error) {
	retention := fd.dgSource.retention
	if fd.Sysfd == dgLost {
		fd.dgAbandon()
	} else {
		err = closeFile()
	}

	if retention.Ticket != 0 && err == nil {
		member.AtHome(retention.End)
	}
	return err
}

// DGRetainFilesIn precedes the removal or renaming of a path. It keeps the files within reach that the caller has
// open at that path or below it.
func DGRetainFilesIn(path string) {
	for _, fd := range dgSourcesIn(path) {
		if fd.dgSource == nil {
			continue // its finalizer has closed it, and the goroutine has moved since
		}

		var retention syscall.DGRetention
		path := fd.dgSource.path
		member.AtHome(func() { retention = syscall.DGRetain(path) })
		if fd.dgSource != nil {
			fd.dgSource.retention = retention
		}
	}
}

func dgSourcesIn(path string) (found []*FD) {
	folder, _ := member.Locate("", path)
	for _, p := range member.PrivateDescriptors() {
		if s := (*FD)(p).dgSource; s != nil && s.path != "" && s.retention.Ticket == 0 {
			if name, _ := member.Locate("", s.path); stringslite.HasPrefix(name+"/", folder+"/") {
				found = append(found, (*FD)(p))
			}
		}
	}
	return found
}
