package syscall

// This file lets a member that is apart read the files of a common folder from its own mount.
//
// Home still opens each file, and says how long and how old it is whenever the member may have heard of a change. Only
// the bytes take another way. So positions, checkpoints and locks are those of any file of home's, and the member can
// go back to home's blocks at any read.

import (
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"sync"
)

func init() { member.PrepareCommonFolders = dgPrepareCommonFolders }

// A DGFolder is an entry of the setting common, as home sees it.
type DGFolder struct {
	Index  int    // in member.CommonFolders
	path   string // without links
	device uint64

	// IsMarked is set if home has changed the folder in this run, so that no copy of it has the same stamp.
	IsMarked bool
}

// dgFolders is constant once the program runs. It is empty outside home.
var dgFolders []*DGFolder

// dgWritten has, at home, the files on the devices of those folders that the program has opened for writing. Writes
// to a mapped file change neither its size nor its times.
var dgWritten struct {
	sync.Mutex
	files map[dgFileID]bool
}

// dgPrepareCommonFolders marks each folder by creating and removing a file. A file that stayed there, for members to
// read, would show in the program's own listings.
func dgPrepareCommonFolders() {
	dgWritten.files = map[dgFileID]bool{}
	for i, name := range member.CommonFolders {
		path, status, err := DGResolve(name)
		if err == nil && status.Mode&S_IFMT != S_IFDIR {
			err = ENOTDIR
		}
		if err != nil {
			member.Warn("common lists " + name + ", which is not a directory on home's machine: " + err.Error())
			continue
		}

		mark := path + "/.distgear-" + dgDecimal(int(runtime.DGRandom(1<<30)))
		fd, err := DGOpenHere(mark, O_WRONLY|O_CREAT|O_EXCL)
		if err == nil {
			Close(fd)
			DGUnlinkHere(mark)
		}
		dgFolders = append(dgFolders, &DGFolder{Index: i, path: path, device: status.Dev, IsMarked: err == nil})
	}
}

// DGResolve runs at home, and returns a path without links. It opens only the path, whose closing releases no lock.
func DGResolve(path string) (resolved string, status Stat_t, err error) {
	fd, err := Open(path, dgOnlyPath|O_CLOEXEC, 0)
	if err != nil {
		return "", status, err
	}
	defer Close(fd)

	err = Fstat(fd, &status)
	return DGPathOf(fd), status, err
}

// DGPathOf returns the path of a file that is open at home, or "".
func DGPathOf(fd int) string {
	path := make([]byte, PathMax)
	n, _ := Readlink("/proc/self/fd/"+dgDecimal(fd), path)
	return string(path[:max(n, 0)])
}

// DGFolderOf returns the common folder that a path without links lies in, and the path by which all machines find the
// file. It returns nil for another file system that is mounted in the folder, which each machine may have for itself.
func DGFolderOf(resolved string, status *Stat_t) (folder *DGFolder, everywhere string) {
	for _, f := range dgFolders {
		rest, found := stringslite.CutPrefix(resolved, stringslite.TrimSuffix(f.path, "/"))
		if found && (rest == "" || rest[0] == '/') && f.device == status.Dev {
			return f, member.CommonFolders[f.Index] + rest
		}
	}
	return nil, ""
}

// dgMayWriteCommon reports whether home has to see a call of the program.
//
//go:nosplit
func dgMayWriteCommon(trap, flags uintptr) bool {
	return trap == SYS_OPENAT && flags&O_ACCMODE != O_RDONLY && len(dgFolders) > 0
}

func (c *dgSyscall) openToWrite() (uintptr, Errno) {
	fd, err := c.runHere()
	if err == 0 {
		dgNoteIfWritable(int(fd))
	}
	return fd, err
}

// DGNoteCreated follows the creation of a file under the lock of package member, where no call is diverted.
func DGNoteCreated(fd int) { dgNoteIfWritable(fd) }

// dgNoteIfWritable follows the opening of a file at home.
func dgNoteIfWritable(fd int) {
	var status Stat_t
	if len(dgFolders) == 0 || Fstat(fd, &status) != nil {
		return
	}
	if flags, _ := fcntl(fd, F_GETFL, 0); flags&O_ACCMODE == O_RDONLY {
		return
	}

	dgWritten.Lock()
	defer dgWritten.Unlock()
	for _, f := range dgFolders {
		if f.device == status.Dev {
			dgWritten.files[dgFileID{status.Dev, status.Ino}] = true
		}
	}
}

// dgEncodeOffer says by which path a member may read a file that is open at home, if by any.
func dgEncodeOffer(w *protocol.Writer, fd int) {
	var status Stat_t
	var folder *DGFolder
	var path string
	if len(dgFolders) > 0 && Fstat(fd, &status) == nil && status.Mode&S_IFMT == S_IFREG && dgHasSettled(&status) {
		folder, path = DGFolderOf(DGPathOf(fd), &status)
	}

	if w.Bool(folder != nil); folder != nil {
		w.Uint(uint64(folder.Index))
		w.Text(path)
	}
}

// dgHasSettled reports whether any further change of a file would show in its stamp. One within the same tick of the
// file system's clock would not.
func dgHasSettled(status *Stat_t) bool {
	tick := int64(20e6)
	if status.Ctim.Nsec == 0 {
		tick = 2e9
	}
	var now Timeval
	if Gettimeofday(&now) != nil || now.Nano()-status.Ctim.Nano() < tick {
		return false
	}

	dgWritten.Lock()
	defer dgWritten.Unlock()
	return !dgWritten.files[dgFileID{status.Dev, status.Ino}]
}

// dgServeOffer answers dgDescriptor.renewView.
func dgServeOffer(r *protocol.Reader) []byte {
	fd, ticket := int(r.Uint()), r.Uint()
	w := protocol.Writer{1}
	dgEncodeStatus(&w, fd)
	dgEncodeOffer(&w, fd)

	// The program may close a lent file at any moment, so the check comes last.
	if ticket != 0 && !dgIsStillLent(fd, ticket) {
		return protocol.Writer{0}
	}
	return w
}

// dgServeFolder answers DGSeesFolder.
func dgServeFolder(r *protocol.Reader) []byte {
	var w protocol.Writer
	DGStampOf(member.CommonFolders[r.Uint()]).Encode(&w)
	return w
}

// dgSeen has a member's verdicts on the common folders, by their indices. The lock of package member guards it.
var dgSeen map[int]bool

// DGSeesFolder reports whether this member has home's folder under the same name, and not a copy or an empty mount
// point. Other programs may change the folder meanwhile, so home looks at it before and afterwards.
func DGSeesFolder(index int) (sees bool) {
	isKnown := false
	member.Exclusively(func() { sees, isKnown = dgSeen[index] })
	if isKnown {
		return sees
	}

	askHome := func() DGStamp {
		w := protocol.Writer{dgFolderRequest}
		w.Uint(uint64(index))
		return DGDecodeStamp(&protocol.Reader{Rest: member.AskHome(w, false)})
	}
	name := member.CommonFolders[index]
	before, own, after := askHome(), DGStampOf(name), askHome()
	sees = own.IsFolder() && own.inode == before.inode && before.changed <= own.changed && own.changed <= after.changed

	if !sees {
		member.Warn(member.DescribeProcess(runtime.DGProcess) + " does not have home's directory " + name +
			", so it reads those files through home and runs no commands on them; mount the directory there, or remove it from common")
	}
	member.Exclusively(func() {
		if dgSeen == nil {
			dgSeen = map[int]bool{}
		}
		dgSeen[index] = sees
	})
	return sees
}

// A dgMounted is a member's own way to a file that is open at home. Its zero value has not asked for one yet.
type dgMounted struct {
	mu     sync.RWMutex // its read lock keeps fd open
	state  dgMountState
	folder int
	path   string
	fd     int
}

// The states only advance.
type dgMountState byte

const (
	dgUnasked dgMountState = iota
	dgOffered
	dgMountedHere // fd is open
	dgThroughHome
)

// takeOffer reads what dgEncodeOffer has written.
func (m *dgMounted) takeOffer(r *protocol.Reader) {
	if isOffered := r.Bool(); !isOffered {
		m.close()
		return
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state == dgUnasked {
		m.state, m.folder, m.path = dgOffered, int(r.Uint()), r.Text()
	}
}

func (m *dgMounted) present() dgMountState {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.state
}

func (m *dgMounted) open() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state != dgOffered {
		return
	}

	m.state = dgThroughHome
	if DGSeesFolder(m.folder) {
		if fd, err := DGOpenHere(m.path, O_RDONLY|O_NONBLOCK); err == nil {
			m.state, m.fd = dgMountedHere, fd
		}
	}
}

func (m *dgMounted) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.state == dgMountedHere {
		Close(m.fd)
	}
	m.state = dgThroughHome
}

// readAt reports false unless it has read all that the file has there, and the file is as home has described it. A
// client of NFS may lag behind by a minute.
func (m *dgMounted) readAt(p []byte, offset int64, atHome *Stat_t) (n int, ok bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()

	var own Stat_t
	if m.state != dgMountedHere || Fstat(m.fd, &own) != nil || !DGStampOfStatus(&own).Matches(DGStampOfStatus(atHome)) {
		return 0, false
	}
	p = p[:max(min(int64(len(p)), atHome.Size-offset), 0)]
	n, err := pread(m.fd, p, offset)
	return n, err == nil && n == len(p)
}

// readMounted reads like pread. If it reports false, this read and all later ones have to go through home.
func (d *dgDescriptor) readMounted(p []byte, offset int64) (n int, ok bool) {
	m := &d.mounted
	if len(member.CommonFolders) == 0 || !member.Apart || m.present() == dgThroughHome {
		return 0, false
	}

	view := d.latestView()
	if !view.isFresh() || m.present() == dgUnasked {
		view = d.renewView()
	}
	if m.present() == dgOffered {
		m.open()
	}
	if n, ok = m.readAt(p, offset, &view.status); !ok {
		m.close()
	}
	return n, ok
}

// renewView asks home for the status of the file, and whether its offer stands.
func (d *dgDescriptor) renewView() *dgView {
	w := protocol.Writer{dgOfferRequest}
	w.Uint(uint64(d.atHome))
	w.Uint(d.ticket)

	view := &dgView{news: member.News()}
	r := protocol.Reader{Rest: member.AskHome(w, false)}
	view.madeAt = runtime.DGNow()
	if isOpen := r.Bool(); !isOpen {
		d.mounted.close()
		return view
	}
	copy(dgStatusBytes(&view.status), r.Bytes())
	d.mounted.takeOffer(&r)

	d.mu.Lock()
	defer d.mu.Unlock()

	// What one file holds may tell the program that another has changed.
	if DGStampOfStatus(&view.status) != DGStampOfStatus(&d.view.status) && member.AddNews() == view.news+1 {
		view.news++
	}
	d.view = view
	return view
}
