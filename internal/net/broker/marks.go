package broker

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
)

// MarksName is the file of the Marks. Its name sorts before the store's, so tools that copy in the
// order of names copy it first.
const MarksName = "distgear.marks"

// The file begins with a fixed number of slots, so that a full disk does not stop their updates. A slot
// lies within one sector, and is therefore written as a whole. An unused slot is all zeros. The list of
// objects follows: see marks_objects.go.
const (
	markSlots   = 16
	markSlotLen = 256
)

// A mark says how far one stream or Raft group has come.
type mark struct {
	First, Last uint64 // sequence numbers
	Time        int64  // of record Last; 0: unknown
	Records     uint64
	_           uint64 // keeps the layout of a slot

	// Of a Raft group:
	Term  uint64
	Vote  [voterIDLen]byte
	Peers uint32 // see sumPeers
}

// Marks are the witness of what checksums cannot show: a file that was cut between two records, is
// missing, or was replaced by an older copy looks like the store of an earlier moment.
//
// A server updates the mark of a store after it has synced a record, and before it acknowledges that
// record. The update is a write without a sync. So after a kill the marks cover all that was
// acknowledged, and after a power loss they may lag, but are never ahead of the store. A mark is
// synced when records were removed, since lagging would then mean claiming too much.
//
// Marks are safe for concurrent use. The order of locks is a slot's mu, list.mu, fileMu.
type Marks struct {
	dir   string
	log   string
	slots [markSlots]markSlot
	list  objectList

	fileMu sync.RWMutex // held for writing only to replace file
	file   *os.File     // nil after a failure, and after Close
}

type markSlot struct {
	mu     sync.Mutex
	folder string // empty: unused
	mark   mark
	buffer [markSlotLen]byte
}

// OpenMarks opens the marks of a log in a store directory. If keep is false, or the file is damaged,
// they start empty. It returns the Marks even with an error; they are then kept in memory only.
func OpenMarks(dir, log string, keep bool) (*Marks, error) {
	m := &Marks{dir: dir, log: log, list: objectList{objects: map[objectKey]listedObject{}}}
	if keep {
		found, objects, _ := readMarks(os.DirFS(dir)) // Verify reports the error
		i := 0
		for folder, mark := range found {
			m.slots[i].folder, m.slots[i].mark = folder, mark
			i++
		}
		for key, seq := range objects {
			m.list.objects[key] = listedObject{index: len(m.list.objects), seq: seq}
		}
	}
	return m, m.rewrite()
}

// readMarks returns the marks by folder, and the list of objects. An empty file has none: see abandon.
func readMarks(root fs.FS) (marks map[string]mark, objects map[objectKey]uint64, err error) {
	b, err := fs.ReadFile(root, MarksName)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil, damaged(MarksName, "is missing")
	case err != nil || len(b) == 0:
		return nil, nil, err
	case len(b) < objectListAt || len(b)%objectEntryLen != 0:
		return nil, nil, damaged(MarksName, "is cut")
	}

	marks = map[string]mark{}
	for slot := range slices.Chunk(b[:objectListAt], markSlotLen) {
		if [markSlotLen]byte(slot) == [markSlotLen]byte{} {
			continue
		}
		if binary.LittleEndian.Uint32(slot) != crc32.ChecksumIEEE(slot[crc32.Size:]) {
			return nil, nil, damaged(MarksName, "has a wrong checksum")
		}
		var m mark
		n, _ := binary.Decode(slot[crc32.Size:], binary.LittleEndian, &m) // a slot is long enough
		marks[string(bytes.TrimRight(slot[crc32.Size+n:], "\x00"))] = m
	}
	if objects, err = parseObjectList(b[objectListAt:]); err != nil {
		return nil, nil, err
	}
	return marks, objects, nil
}

// encode returns a checksum, the mark and the folder. It is called with mu held.
func (s *markSlot) encode() []byte {
	b := s.buffer[:]
	clear(b)
	if s.folder != "" {
		n, _ := binary.Encode(b[crc32.Size:], binary.LittleEndian, &s.mark) // a slot is long enough
		copy(b[crc32.Size+n:], s.folder)
		binary.LittleEndian.PutUint32(b, crc32.ChecksumIEEE(b[crc32.Size:]))
	}
	return b
}

// rewrite writes all marks, and opens the file again in case that it was replaced.
func (m *Marks) rewrite() error {
	var content []byte
	for i := range m.slots {
		m.slots[i].mu.Lock()
		content = append(content, m.slots[i].encode()...)
	}
	defer func() {
		for i := range m.slots {
			m.slots[i].mu.Unlock()
		}
	}()
	m.list.mu.Lock()
	defer m.list.mu.Unlock()
	content = append(content, m.list.encode()...)

	m.Close()
	f, err := os.OpenFile(filepath.Join(m.dir, MarksName), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err = errors.Join(err, f.Truncate(int64(len(content))), f.Sync()); err != nil {
		abandon(f)
		return err
	}

	m.fileMu.Lock()
	defer m.fileMu.Unlock()
	m.file = f
	return nil
}

// abandon empties and closes a file of marks that cannot be kept up to date.
func abandon(f *os.File) {
	_ = f.Truncate(0) // nothing more can be done on this disk
	_ = f.Close()
}

// Repair writes the file again if it is damaged, was replaced or was abandoned, and reports whether it did.
func (m *Marks) Repair() (repaired bool, err error) {
	// Nobody writes meanwhile, so no slot is read in halves.
	m.list.mu.Lock()
	m.fileMu.Lock()
	_, objects, err := readMarks(os.DirFS(m.dir))
	intact := err == nil && m.file != nil && maps.Equal(objects, m.list.numbers())
	if intact {
		open, errOpen := m.file.Stat()
		named, errNamed := os.Stat(m.file.Name())
		intact = errOpen == nil && errNamed == nil && os.SameFile(open, named) && named.Size() > 0
	}
	m.fileMu.Unlock()
	m.list.mu.Unlock()

	if intact {
		return false, nil
	}
	return true, m.rewrite()
}

// Clear forgets all marks. No server may have the store open.
func (m *Marks) Clear() error {
	for i := range m.slots {
		m.update(i, func(s *markSlot) { s.folder, s.mark = "", mark{} })
	}
	m.forgetObjects()
	return m.rewrite()
}

// Close closes the file.
func (m *Marks) Close() {
	m.fileMu.Lock()
	defer m.fileMu.Unlock()
	if m.file != nil {
		_ = m.file.Close() // a lost update only makes a mark lag
		m.file = nil
	}
}

// current returns the marks by folder.
func (m *Marks) current() map[string]mark {
	marks := map[string]mark{}
	for i := range m.slots {
		m.update(i, func(s *markSlot) {
			if s.folder != "" {
				marks[s.folder] = s.mark
			}
		})
	}
	return marks
}

// slotOf returns the slot of a folder, and takes an unused one if necessary. Calls must not overlap.
func (m *Marks) slotOf(folder string) (slot int, ok bool) {
	for _, want := range []string{folder, ""} {
		for i := range m.slots {
			m.update(i, func(s *markSlot) {
				if ok = s.folder == want; ok {
					s.folder = folder
				}
			})
			if ok {
				return i, true
			}
		}
	}
	return 0, false
}

// update calls change with a locked slot, and writes the slot if it has changed.
func (m *Marks) update(slot int, change func(*markSlot)) {
	s := &m.slots[slot]
	s.mu.Lock()
	defer s.mu.Unlock()

	folder, before := s.folder, s.mark
	change(s)
	if s.folder == folder && s.mark == before {
		return
	}

	shrunk := s.mark.Last < before.Last || s.mark.Records < before.Records
	m.writeOrAbandon(int64(slot)*markSlotLen, s.encode(), shrunk)
}

// writeOrAbandon writes a change without which the file could claim too much.
func (m *Marks) writeOrAbandon(at int64, content []byte, commit bool) {
	if m.write(at, content, commit) == nil {
		return
	}
	m.fileMu.Lock()
	defer m.fileMu.Unlock()
	if m.file != nil {
		abandon(m.file)
		m.file = nil
	}
}

func (m *Marks) write(at int64, content []byte, commit bool) error {
	m.fileMu.RLock()
	defer m.fileMu.RUnlock()
	if m.file == nil {
		return nil
	}

	_, err := m.file.WriteAt(content, at)
	if err == nil && commit {
		err = m.file.Sync()
	}
	return err
}
