package broker

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"hash/fnv"
	"reflect"
	"slices"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

// A stream of objects has gaps where objects were deleted, so its end does not show that a block is
// missing. Nor does a count of its records: with a block go its tombstones, which brings deleted
// records back. So the marks list each object that the store must have.
//
// An object is replaced or deleted by appending a description, and its records are removed only after
// that append. The list changes at the append, and therefore never claims what a purge has taken.

// An entry of the list is a checksum, the objectKey, the number of the description, and zeros. It lies
// within one sector. An unused entry is all zeros.
const (
	objectListAt   = markSlots * markSlotLen
	objectEntryLen = 32
)

// An objectKey is a hash of the subject of an object's description.
type objectKey uint64

func keyOf(subject string) objectKey {
	h := fnv.New64a()
	_, _ = h.Write([]byte(subject)) // it never fails
	return objectKey(h.Sum64())
}

// An objectList is the part of the Marks that lists the objects.
type objectList struct {
	mu      sync.Mutex
	objects map[objectKey]listedObject
	unused  []int // indexes of entries
}

type listedObject struct {
	index int    // of its entry
	seq   uint64 // of its description

	// These are not stored, and are unset until the description has been read.
	chunkSubject string
	chunks       uint64
}

// parseObjectList returns the numbers of the descriptions in a stored list.
func parseObjectList(b []byte) (map[objectKey]uint64, error) {
	listed := map[objectKey]uint64{}
	for entry := range slices.Chunk(b, objectEntryLen) {
		if [objectEntryLen]byte(entry) == [objectEntryLen]byte{} {
			continue
		}
		if binary.LittleEndian.Uint32(entry) != crc32.ChecksumIEEE(entry[crc32.Size:]) {
			return nil, damaged(MarksName, "has a wrong checksum")
		}
		listed[objectKey(binary.LittleEndian.Uint64(entry[8:]))] = binary.LittleEndian.Uint64(entry[16:])
	}
	return listed, nil
}

func encodeObjectEntry(key objectKey, seq uint64) []byte {
	entry := make([]byte, objectEntryLen)
	binary.LittleEndian.PutUint64(entry[8:], uint64(key))
	binary.LittleEndian.PutUint64(entry[16:], seq)
	binary.LittleEndian.PutUint32(entry, crc32.ChecksumIEEE(entry[crc32.Size:]))
	return entry
}

// encode returns the stored form of the list. It is called with mu held.
func (l *objectList) encode() []byte {
	b := make([]byte, (len(l.objects)+len(l.unused))*objectEntryLen)
	for key, o := range l.objects {
		copy(b[o.index*objectEntryLen:], encodeObjectEntry(key, o.seq))
	}
	return b
}

// numbers returns the numbers of the descriptions. It is called with mu held.
func (l *objectList) numbers() map[objectKey]uint64 {
	listed := make(map[objectKey]uint64, len(l.objects))
	for key, o := range l.objects {
		listed[key] = o.seq
	}
	return listed
}

// currentObjects returns the numbers of the listed descriptions.
func (m *Marks) currentObjects() map[objectKey]uint64 {
	m.list.mu.Lock()
	defer m.list.mu.Unlock()
	return m.list.numbers()
}

// followObjects updates the list when the end of the store has moved. It reports whether it has emptied
// the list instead, because a record that it has not seen may have deleted any object.
func (m *Marks) followObjects(store server.StreamStore, from, to uint64) (emptied bool) {
	if to == from {
		return false
	}
	if to == from+1 {
		subject, err := store.SubjectForSeq(to)
		if err == nil && (!isDescription(subject) || m.markObject(store, subject)) {
			return false
		}
	}

	m.forgetObjects()
	return true
}

// followRemoval drops an object if the server has removed its listed description. That happens when
// the last step of a Delete meets a Put of the same name.
func (m *Marks) followRemoval(subject string, seq uint64) {
	m.list.mu.Lock()
	defer m.list.mu.Unlock()

	if key := keyOf(subject); m.list.objects[key].seq == seq {
		m.dropObject(key)
	}
}

// completeObjects lists the objects that are not listed yet, and drops those whose chunks were purged
// after a failed upload.
func (m *Marks) completeObjects(store server.StreamStore) {
	records := store.SubjectsTotals("")
	for subject := range records {
		if !isDescription(subject) {
			continue
		}

		m.list.mu.Lock()
		o := m.list.objects[keyOf(subject)]
		m.list.mu.Unlock()
		if o.chunkSubject == "" || records[o.chunkSubject] < o.chunks {
			m.markObject(store, subject)
		}
	}
}

// markObject makes the list agree with the latest description of an object, and reports whether it could read that.
func (m *Marks) markObject(store server.StreamStore, subject string) (ok bool) {
	m.list.mu.Lock() // before the read, so that an older description never overwrites a newer one
	defer m.list.mu.Unlock()

	record, err := store.LoadLastMsg(subject, nil)
	if err != nil {
		return false
	}
	fields := privateOf(reflect.ValueOf(record))
	seq, data := fieldOf[uint64](fields, "seq"), fieldOf[[]byte](fields, "msg")
	if seq == nil || data == nil {
		return false
	}

	var info jetstream.ObjectInfo
	exists := json.Unmarshal(*data, &info) == nil && !info.Deleted
	o := listedObject{seq: *seq, chunkSubject: chunkSubjectOf(&info), chunks: uint64(info.Chunks)}
	if exists && store.SubjectsTotals(o.chunkSubject)[o.chunkSubject] >= o.chunks {
		m.listObject(keyOf(subject), o)
	} else {
		m.dropObject(keyOf(subject))
	}
	return true
}

// listObject adds or replaces an entry. It is called with list.mu held.
func (m *Marks) listObject(key objectKey, o listedObject) {
	l := &m.list
	if old, listed := l.objects[key]; listed {
		o.index = old.index
		l.objects[key] = o
		if o.seq != old.seq {
			m.writeOrAbandon(objectEntryAt(o.index), encodeObjectEntry(key, o.seq), true)
		}
		return
	}

	kept := max(len(l.unused)-1, 0)
	if o.index = len(l.objects); len(l.unused) > 0 {
		o.index = l.unused[kept]
	}
	if m.write(objectEntryAt(o.index), encodeObjectEntry(key, o.seq), false) != nil {
		return // on a full disk the list claims less, and the other marks go on
	}
	l.objects[key], l.unused = o, l.unused[:kept]
}

// dropObject removes an entry, if there is one. It is called with list.mu held.
func (m *Marks) dropObject(key objectKey) {
	o, listed := m.list.objects[key]
	if !listed {
		return
	}

	delete(m.list.objects, key)
	m.list.unused = append(m.list.unused, o.index)
	m.writeOrAbandon(objectEntryAt(o.index), make([]byte, objectEntryLen), true)
}

// forgetObjects empties the list.
func (m *Marks) forgetObjects() {
	l := &m.list
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.objects) > 0 {
		m.writeOrAbandon(objectListAt, make([]byte, (len(l.objects)+len(l.unused))*objectEntryLen), true)
	}
	l.objects, l.unused = map[objectKey]listedObject{}, nil
}

func objectEntryAt(index int) int64 { return objectListAt + int64(index)*objectEntryLen }
