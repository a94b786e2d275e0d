package heap

import (
	"bytes"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

type records = heaptest.Records

// A rig is a heap with three processes that apply what they are sent.
type rig struct {
	t      *testing.T
	heap   *Machine
	config Config
	store  heaptest.Store
	copies [4]heaptest.Copies
	sent   [4][]byte

	betweenSlices func()
}

func newRig(t *testing.T, config Config) *rig {
	r := &rig{t: t, store: heaptest.Store{}, config: config, betweenSlices: func() {}}
	r.config.Store = func() Store { return r.store }
	r.heap = New(r)
	r.heap.Configure(r.config)
	for number := range uint32(3) {
		r.heap.Join(number + 1)
	}
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) Deliver(to uint32, frame []byte, _ bool) {
	if m := new(protocol.Message); m.Parse(frame) {
		r.sent[to] = append(r.sent[to], frame...)
		r.must(r.copies[to].Apply(m.Body))
	}
}

func (*rig) Dropped(uint32, uint64) {}
func (*rig) Freed(uint64)           {}

// run gives the heap some work, and lets it finish that and its collection.
func (r *rig) run(give func()) {
	for ; give != nil || (!r.heap.Free() || r.heap.Collecting()) && r.heap.Err() == nil; give = nil {
		if r.heap.BeginSlice(); give != nil {
			give()
		}
		if r.heap.Advance() {
			r.heap.Collect(true)
		}
		r.heap.EndSlice()
		r.betweenSlices()
	}
}

func (r *rig) commit(from uint32, list records) {
	r.t.Helper()
	r.run(func() { r.heap.Commit(from, list.Commit().Body) })
	r.must(r.heap.Err())
	if sender, reason := r.heap.TakeRefusal(); sender != 0 {
		r.t.Fatal(reason)
	}
}

func (r *rig) drop(from uint32, list records, kind protocol.Drop) {
	r.commit(from, records{protocol.RecordSurvey})
	r.commit(from, append(list, protocol.RecordDrop, kind))
}

func (r *rig) restore() {
	r.heap.Save()
	restored, err := Restore(r.heap.AppendBinary(nil), r)
	r.must(err)
	r.heap = restored
	r.heap.Configure(r.config)
}

func ofHome(n int) uint64 { return protocol.ID(protocol.Home, uint64(n)) }

// randomNumbers returns a change of numbers within a range of at least 32 bytes.
func randomNumbers(rng *rand.Rand, low, size uint64) []byte {
	code := protocol.ChangeBytes + byte(rng.IntN(int(protocol.ChangeAdd64)))
	w := protocol.Writer{code}
	w.Uint(low + rng.Uint64N(size-16))

	words := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, rng.Uint64()), rng.Uint64N(3))
	switch code {
	case protocol.ChangeBytes:
		w.Bytes(words[rng.IntN(len(words)):])
	case protocol.ChangeMasked:
		w.Bytes([]byte{byte(rng.Uint32()), byte(rng.Uint32())})
		w = append(w, words...)
	default:
		w.Uint(rng.Uint64())
	}
	return append(w, protocol.ChangeEnd)
}

// changeAtRandom lets home change objects of each class. Process 2 holds them all the time, and 3 in the end.
func (r *rig) changeAtRandom(rng *rand.Rand) {
	const count = 3 * groupSize
	change := func(list records) {
		r.must(r.copies[1].Apply(list.Commit().Body))
		r.commit(1, list)
	}

	shapes := []shape{{class: protocol.Map}, {size: 131}, {size: protocol.BlockSize + 128}, {class: protocol.Array, size: rawPartSize + 35}}
	for i := range count {
		change(records{}.Declare(ofHome(i), shapes[i%4].class, shapes[i%4].size))
		r.commit(1, records{}.Name(2, ofHome(i)))
	}

	for range 1500 {
		i, target := rng.IntN(1+rng.IntN(count)), ofHome(rng.IntN(count))
		key := heaptest.Numbers(0, []byte{byte(rng.Uint32())})
		switch s, id := shapes[i%4], ofHome(i); {
		case rng.IntN(20) == 0:
			change(records{}.With(func(w *protocol.Writer) { w.Fact(id, rng.Uint64N(3), key[:rng.IntN(3)]) }))
		case s.class == protocol.Map && rng.IntN(100) == 0:
			change(records{}.About(protocol.RecordClear, id))
		case s.class == protocol.Map && rng.IntN(4) == 0:
			change(records{}.Entry(ofHome(0), protocol.Entry{Key: key}))
		case s.class == protocol.Map:
			change(records{}.Entry(ofHome(0), protocol.Entry{Key: key, Element: heaptest.Pointer(0, target)}))
		case s.class == protocol.Mixed && rng.IntN(2) == 0:
			change(records{}.Change(id, heaptest.Pointer(s.size&^7-8-8*rng.Uint64N(4), target)))
		default: // around the end of the first part
			change(records{}.Change(id, randomNumbers(rng, max(s.size/s.partSize()*s.partSize(), 32)-32, 67)))
		}
	}
	for i := range count {
		r.commit(1, records{}.Name(3, ofHome(i)))
	}
	r.run(r.heap.Tick)
}

// A late holder gets what an early one has. A heap that has nothing in memory, and is restored in the middle
// of its work, sends the same bytes as one that has everything there.
func TestHeap_CopiesAgreeWhereverThePagesAre(t *testing.T) {
	seed := testkit.Seed(t)
	inMemory, onDisk := newRig(t, Config{Slice: 3000}), newRig(t, Config{Slice: 3000, Memory: func() int64 { return 0 }})
	onDisk.betweenSlices = onDisk.restore

	for _, r := range []*rig{inMemory, onDisk} {
		r.changeAtRandom(rand.New(rand.NewPCG(seed, 0)))
		for process := 2; process <= 3; process++ {
			if !reflect.DeepEqual(r.copies[process].Objects, r.copies[1].Objects) {
				t.Errorf("the copies of process %d differ from home's objects", process)
			}
		}
	}
	if len(inMemory.store) > 0 || !reflect.DeepEqual(inMemory.sent, onDisk.sent) {
		t.Errorf("the heaps have sent different bytes, or the one in memory has stored pages: %d", len(inMemory.store))
	}

	for process := range uint32(3) {
		onDisk.run(func() { onDisk.heap.Lose(process + 1); onDisk.heap.Hurry() })
	}
	if usage, lists := onDisk.heap.Usage(), len(onDisk.heap.lists()); usage != (Usage{}) || len(onDisk.store) > lists {
		t.Errorf("without processes there are %+v and %d pages", usage, len(onDisk.store))
	}
}

func TestHeap_ChangesGoToHoldersOnly(t *testing.T) {
	r, id := newRig(t, Config{}), ofHome(0)
	r.commit(1, records{}.Declare(id, protocol.Mixed, 8).Name(2, id))
	r.drop(2, records{}.About(protocol.RecordUnreached, id), protocol.DropPlain)

	before := r.sent
	r.commit(1, records{}.Change(id, heaptest.Numbers(0, []byte{7})))
	if r.run(r.heap.Tick); !reflect.DeepEqual(r.sent, before) || len(r.sent[3]) > 0 {
		t.Error("a process was sent something about an object that it does not hold")
	}
	if r.commit(1, records{}.Name(2, id)); r.copies[2].Objects[id].Numbers[0] != 7 {
		t.Error("an object that is sent again lacks a change")
	}
}

func TestHeap_ABystanderGetsTheLastValueOfACounter(t *testing.T) {
	r, id := newRig(t, Config{}), ofHome(0)
	r.commit(1, records{}.Declare(id, protocol.Mixed, 2).Name(2, id))

	before := len(r.sent[2])
	for i := range byte(100) {
		r.commit(1, records{}.Change(id, heaptest.Numbers(0, []byte{i, i}[:1+(i+1)%2])))
	}
	r.run(func() { r.heap.Supply(2, id, false) })
	if got, sent := r.copies[2].Objects[id].Numbers, len(r.sent[2])-before; !bytes.Equal(got, []byte{99, 98}) || sent > 50 {
		t.Errorf("the bystander has %v, for %d bytes", got, sent)
	}
}

func TestHeap_PiecesCountOnlyWithTheirCommit(t *testing.T) {
	r, id := newRig(t, Config{}), ofHome(0)
	declaration := records{}.Declare(id, protocol.Mixed, 4)
	r.must(r.copies[1].Apply(declaration.Commit().Body))
	r.commit(1, declaration.Name(2, id).Name(3, id))

	for from := uint32(2); from <= 3; from++ {
		r.run(func() {
			r.heap.Piece(from, protocol.SectionMemory, records{}.Change(id, heaptest.Numbers(uint64(from), []byte{9})))
		})
	}
	r.run(func() { r.heap.Lose(2) })
	if r.run(r.heap.Tick); len(r.sent[1]) > 0 {
		t.Error("home was sent a piece before its commit")
	}
	r.commit(3, nil)
	if r.run(r.heap.Tick); !bytes.Equal(r.copies[1].Objects[id].Numbers, []byte{0, 0, 0, 9}) {
		t.Errorf("home has %v", r.copies[1].Objects[id].Numbers)
	}
}

func TestHeap_ValuesOutliveTheirSenderAndGoToTakers(t *testing.T) {
	const count, taken = 3*valuesPerPart + 1, valuesPerPart + 2
	r, channel := newRig(t, Config{}), ofHome(0)
	r.commit(1, records{}.Declare(channel, protocol.Channel, 0).Name(2, channel).Name(3, channel))

	want, before := map[uint64]uint64{}, len(r.sent[3])
	for i := range uint64(count) {
		id := protocol.ID(2, i)
		list := records{}.Declare(id, protocol.Mixed, 8).Values(channel, min(i, taken), i, heaptest.Pointer(0, id))
		r.commit(2, list.With(func(w *protocol.Writer) { w.Fact(channel, 0, []byte{byte(i)}) }))
		if i >= taken {
			want[i] = id
		}
	}
	r.run(func() { r.heap.Lose(2); r.heap.Hurry() })
	if objects := r.heap.Usage().Objects; objects != 1+count-taken || len(r.sent[3]) != before {
		t.Errorf("%d objects are left, and a bystander was sent %d bytes", objects, len(r.sent[3])-before)
	}

	own := r.copies[3].Objects[channel]
	if r.run(func() { r.heap.Supply(3, channel, true) }); len(own.Pointers) > 0 || own.Facts[0] != string(rune(count-1)) {
		t.Errorf("a sender with the token has %+v", own)
	}
	r.commit(3, append(records{}.About(protocol.RecordTake, channel), 0))
	if r.run(func() { r.heap.Supply(3, channel, true) }); !maps.Equal(own.Pointers, want) {
		t.Errorf("a taker has the values %v, not %v", own.Pointers, want)
	}
}

func TestHeap_LazyHolderGetsFetchedChunksOnly(t *testing.T) {
	const inSecond = protocol.ChunkSize + rawPartSize
	r, id := newRig(t, Config{}), ofHome(0)
	r.commit(2, records{}.Lazy(protocol.ChunkSize))
	r.commit(1, records{}.Declare(id, protocol.Array, 3*protocol.ChunkSize).Change(id, heaptest.Numbers(inSecond, []byte{1})).Name(2, id))

	order := binary.LittleEndian
	want := append(order.AppendUint32(nil, 2*rawPartSize), make([]byte, 2*rawPartSize+4)...)
	want[4+rawPartSize] = 1
	if got := r.heap.Fetch(2, order.AppendUint32(order.AppendUint32(order.AppendUint64(nil, id), 1), 2), nil); !bytes.Equal(got, want) {
		t.Errorf("the answer of %d bytes is not the second and third chunk", len(got))
	}

	r.commit(1, records{}.Change(id, heaptest.Numbers(0, []byte{2})).Change(id, heaptest.Numbers(inSecond+1, []byte{3})))
	r.run(r.heap.Tick)
	if got := bytes.Trim(r.copies[2].Objects[id].Numbers, "\x00"); !bytes.Equal(got, []byte{3}) {
		t.Errorf("the link has carried %.20x", got)
	}
}

func TestHeap_FetchForADroppedCopyHasNoEffect(t *testing.T) {
	r, id := newRig(t, Config{}), ofHome(0)
	r.commit(2, records{}.Lazy(protocol.ChunkSize))
	r.commit(1, records{}.Declare(id, protocol.Array, protocol.ChunkSize).Change(id, heaptest.Numbers(0, []byte{1})).Name(2, id))
	r.drop(2, records{}.About(protocol.RecordUnreached, id), protocol.DropPlain)
	r.restore()
	r.commit(1, records{}.Name(2, id))
	r.restore()

	for generation, want := range []bool{false, true} {
		request := append(binary.LittleEndian.AppendUint64(nil, id), 0, 0, 0, 0, 1, byte(generation), 0, 0)
		hasContent := len(r.heap.Fetch(2, request, nil)) > 4
		r.commit(1, records{}.Change(id, heaptest.Numbers(0, []byte{2})))
		r.run(r.heap.Tick)
		if getsChanges := r.copies[2].Objects[id].Numbers[0] == 2; hasContent != want || getsChanges != want {
			t.Errorf("generation %d: content %v, changes %v, want %v", generation, hasContent, getsChanges, want)
		}
	}
}

func TestHeap_ReclaimingSparesWhatOthersKeep(t *testing.T) {
	r, lent, returned := newRig(t, Config{}), ofHome(0), ofHome(1)
	declarations := records{}.Declare(lent, protocol.Mixed, 8).Declare(returned, protocol.Mixed, 8)
	r.must(r.copies[1].Apply(declarations.Commit().Body))
	r.commit(1, declarations.Name(2, lent))

	r.drop(2, records{}.About(protocol.RecordKept, lent), protocol.DropUrgent)
	r.drop(1, records{}.About(protocol.RecordKept, lent).About(protocol.RecordKept, returned), protocol.DropReclaiming)
	r.run(r.heap.Hurry)
	if home := r.copies[1]; !home.Flag || !reflect.DeepEqual(home.Gone, []uint64{returned}) || len(r.copies[2].Gone) > 0 {
		t.Errorf("home was told to free %x, and the member %x", home.Gone, r.copies[2].Gone)
	}
}

func TestHeap_AnObjectTakesAtMost100Bytes(t *testing.T) {
	const count, size = 50_000, 48
	live := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}

	r, before := newRig(t, Config{}), live()
	for i := range count {
		id := ofHome(i)
		r.commit(1, records{}.Declare(id, protocol.Mixed, size).Change(id, heaptest.Numbers(0, bytes.Repeat([]byte{1}, size))))
	}
	taken, counted := (live()-before)/count, r.heap.Usage().InMemory/count
	if taken-size > 100 || counted < taken*9/10 {
		t.Errorf("an object of %d bytes takes %d, and counts as %d", size, taken, counted)
	}
}

// A damaged commit ends its run, or is some other commit. It never brings down the hub.
func TestHeap_SurvivesDamagedCommits(t *testing.T) {
	rng, refused := rand.New(rand.NewPCG(testkit.Seed(t), 0)), 0
	pointer := heaptest.Pointer(8, ofHome(1))
	whole := records{}.Declare(ofHome(0), protocol.Mixed, 64).Declare(ofHome(1), protocol.Map, 0).Declare(ofHome(2), protocol.Channel, 0).
		Change(ofHome(0), pointer).Change(ofHome(0), randomNumbers(rng, 16, 48)).Entry(ofHome(1), protocol.Entry{Key: pointer, Element: pointer}).
		Values(ofHome(2), 0, 0, pointer).Name(2, ofHome(0)).Name(2, ofHome(2))
	whole = append(append(whole, protocol.RecordSurvey).About(protocol.RecordKept, ofHome(0)), protocol.RecordDrop, protocol.DropUrgent)

	for range 5000 {
		damaged := whole.Commit().Body
		for range 1 + rng.IntN(2) {
			damaged[rng.IntN(len(damaged))] = byte(rng.IntN(1 + rng.IntN(256)))
		}

		r := newRig(t, Config{})
		r.heap.owner = new(deaf)
		if r.run(func() { r.heap.Commit(1, damaged) }); r.heap.Err() != nil {
			refused++
		}
	}
	if refused < 1000 {
		t.Errorf("only %d damaged commits were refused", refused)
	}
}

type deaf struct{ rig }

func (*deaf) Deliver(uint32, []byte, bool) {}
