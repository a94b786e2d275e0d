package heap

import (
	"maps"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A lazyRig has a map that process 2 fills and process 3 holds. Each entry leads to an object of its own.
type lazyRig struct {
	*rig
	id, length uint64
}

func newLazyRig(t *testing.T, length int) *lazyRig {
	r := &lazyRig{rig: newRig(t, Config{Slice: 20_000}), id: protocol.ID(2, 0)}
	r.heap.AdmitCopies()
	r.commit(2, records{}.Declare(r.id, protocol.Map, 0).Root("sessions", r.id))
	r.grow(length)
	r.commit(3, records{}.About(protocol.RecordHold, r.id))
	return r
}

func keyOf(n uint64) []byte { return heaptest.Numbers(0, strconv.AppendUint(nil, n, 10)) }

func (r *lazyRig) grow(count int) {
	for range count {
		r.length++
		entry := protocol.Entry{Key: keyOf(r.length), Element: heaptest.Pointer(0, r.id+r.length)}
		r.commit(2, records{}.Declare(r.id+r.length, protocol.Array, 8).Entry(r.id, entry))
	}
}

func (r *lazyRig) ask(query protocol.Query, cursor uint64, keys []byte) *heaptest.Copy {
	r.commit(3, records{}.About(protocol.RecordQuery, r.id).With(func(w *protocol.Writer) {
		w.Byte(query)
		w.Uint(cursor)
		w.Bytes(keys)
	}))
	return r.copies[3].Objects[r.id]
}

func TestALazyMapBringsOnlyWhatIsAskedFor(t *testing.T) {
	r := newLazyRig(t, protocol.LazyEntries)
	r.grow(10)

	var keys protocol.Writer
	keys.Bytes(keyOf(7))
	keys.Bytes(keyOf(0))
	m, held := r.ask(protocol.QueryKeys, 0, keys), r.copies[3].Objects
	if m.Length != r.length || len(held) != 2 || held[r.id+7] == nil {
		t.Fatalf("the length is %d of %d, and %d objects are held; want the map and its seventh value", m.Length, r.length, len(held))
	}
}

func TestAScanMeetsEachEntryOnceWhileTheMapGrows(t *testing.T) {
	for _, length := range []int{protocol.LazyEntries, 64 * entriesPerBucket, 64*entriesPerBucket + 1, 1400} {
		r, met := newLazyRig(t, length), map[string]int{}
		for cursor, more := uint64(0), true; more; more = cursor != 0 {
			m := r.ask(protocol.QueryEntries, cursor, nil)
			eachEntry(m.Found, func(e protocol.Entry, _ []byte) { met[string(e.Key)]++ })
			cursor = m.Cursor
			r.grow(150)
		}

		for n := uint64(1); n <= r.length; n++ {
			if times := met[string(keyOf(n))]; times > 1 || times == 0 && n <= uint64(length) {
				t.Fatalf("with %d entries at first, entry %d came up %d times", length, n, times)
			}
		}
	}
}

// A countingStore counts the groups that are read.
type countingStore struct {
	heaptest.Store
	groups int
}

func (s *countingStore) Get(key string) (string, bool) {
	if sample := groupKey(0).String(); key[:9] == sample[:9] {
		s.groups++
	}
	return s.Store.Get(key)
}

func TestACollectionReadsAStateOnDiskInOrder(t *testing.T) {
	const length = reachedPerPage + 100
	r := newLazyRig(t, length)
	r.commit(2, records{}.Entry(r.id, protocol.Entry{Key: keyOf(7)}))
	r.run(func() { r.heap.Lose(2) })

	store := &countingStore{Store: r.store}
	r.config.Store, r.betweenSlices = func() Store { return store }, r.restore
	r.run(r.heap.Hurry)
	if r.heap.objects != length || store.groups > length/4 {
		t.Errorf("%d objects are left of %d, after %d reads of groups; want one fewer, and a few reads of each", r.heap.objects, length+1, store.groups)
	}
}

// Duties that a copy has made one after the other are also removed together, and that must not cost a page for each.
func TestNeighbouringDutiesShareTheirPages(t *testing.T) {
	const duties, removed = 3200, 320
	r := newLazyRig(t, 0)
	change := func(count uint64, element []byte) {
		for n := range count {
			var identity protocol.Writer
			identity.DutyIdentity(protocol.ID(2, n))
			r.commit(2, records{}.Entry(r.id, protocol.Entry{Key: keyOf(n), Identity: identity, Element: element}))
		}
	}

	change(duties, keyOf(0))
	r.heap.Save()
	before := maps.Clone(r.store)
	change(removed, nil)
	r.heap.Save()

	changed := 0
	for key, page := range r.store {
		if before[key] != page {
			changed++
		}
	}
	if changed == 0 || changed > removed/16 {
		t.Errorf("the removal of %d duties has changed %d pages", removed, changed)
	}
}

func TestARetiredCopyGetsOnlyWhatItAsksFor(t *testing.T) {
	r := newLazyRig(t, protocol.LazyEntries)
	r.heap.Retire(3)
	r.restore()
	r.grow(10)

	var keys protocol.Writer
	keys.Bytes(keyOf(7))
	m := r.ask(protocol.QueryKeys, 0, keys)
	if m.Length != protocol.LazyEntries || r.copies[3].Objects[r.id+7] == nil {
		t.Errorf("the length is %d, and %d objects are held; want the length of before, and the seventh value", m.Length, len(r.copies[3].Objects))
	}

	// A token that the hub has not heard of is its maker's, and a retired maker would never answer a Recall.
	if r.heap.HasLeftItsMaker(r.id) {
		t.Error("the map has left its maker before that has retired")
	}
	if r.heap.Retire(2); !r.heap.HasLeftItsMaker(r.id) {
		t.Error("a retired copy still has the tokens of its objects")
	}
}
