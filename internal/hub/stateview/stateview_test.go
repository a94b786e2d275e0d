package stateview

// These tests write the stored form themselves. The script state.txtar of package cli shows what real copies store.

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A shop is a state with the root main.carts, of the type map[string]*main.cart, and a copy that writes it.
type shop struct {
	*coordinator.Machine
	t       testing.TB
	store   heaptest.Store
	types   catalogue.Catalogue
	process uint32
	objects uint64
	carts   uint64

	declarations      protocol.Declarations
	declared, changed protocol.Writer // for the next commit
}

const mapOfCarts = "map[string]*main.cart"

var fieldsOfCart = []catalogue.Field{{Name: "mu", Type: "sync.Mutex"}, {Name: "log"}, {Name: "note", Type: "string"}, {Name: "next", Type: "*main.cart"}}

func newShop(t testing.TB) *shop {
	s := &shop{t: t, Machine: coordinator.New(func(uint32, []byte, bool) {}), store: heaptest.Store{}}
	s.Configure(heap.Config{Store: func() heap.Store { return s.store }, Memory: func() int64 { return 256 << 10 }})
	s.AdmitCopies()
	s.process = s.Join()
	s.send(&protocol.Message{Kind: protocol.Enter})

	s.define(
		catalogue.Definition{Name: "int", Kind: catalogue.Int, Size: 8},
		catalogue.Definition{Name: "string", Kind: catalogue.String},
		catalogue.Definition{Name: "sync.Mutex", Kind: catalogue.Lock},
		catalogue.Definition{Name: "*main.cart", Kind: catalogue.Pointer, Elem: "main.cart"},
		catalogue.Definition{Name: "main.cart", Kind: catalogue.Struct, Fields: fieldsOfCart},
		catalogue.Definition{Name: mapOfCarts, Kind: catalogue.Map, Key: "string", Elem: "*main.cart"},
	)
	s.carts = s.declare(protocol.Writer{byte(protocol.Map), 0})
	s.addRoot("main.carts", s.allocate(mapOfCarts, heaptest.Pointer(0, s.carts)))
	s.send(&protocol.Message{Kind: protocol.Enter, Write: true})
	return s
}

func (s *shop) send(m *protocol.Message) {
	for s.Receive(s.process, m.Append(nil)); s.Busy(); {
		s.Work()
	}
	if dismissals := s.TakeDismissals(); len(dismissals) > 0 {
		s.t.Fatal(dismissals)
	}
}

func (s *shop) define(definitions ...catalogue.Definition) {
	var w protocol.Writer
	for _, d := range definitions {
		s.types.Add(d.Entry())
		w.Text(d.Entry())
	}
	s.send(&protocol.Message{Kind: protocol.Names, Body: w})
}

func (s *shop) declare(shape []byte) uint64 {
	s.objects++
	id := protocol.ID(s.process, s.objects)
	s.declarations.Write(&s.declared, id, string(shape))
	return id
}

func (s *shop) allocate(typeName string, changes []byte) uint64 {
	shape := protocol.Writer{byte(protocol.Growing), wordSize}
	shape.Uint(s.types.Type(typeName).Number)
	id := s.declare(append(shape, 1, 0))
	s.change(id, changes)
	return id
}

func (s *shop) change(id uint64, changes []byte) {
	s.changed = protocol.Writer(heaptest.Records(s.changed).Change(id, changes))
}

func (s *shop) addRoot(name string, id uint64) {
	s.changed.Byte(protocol.RecordRoot)
	s.changed.Root(protocol.Root{Path: name, Object: id, IsVariable: true})
	s.send(s.commit())
}

func text(s string) []byte {
	w := protocol.Writer{protocol.ChangeText, 0}
	w.Text(s)
	return append(w, protocol.ChangeEnd)
}

func (s *shop) addCart(key, note string) uint64 {
	id := s.allocate("main.cart", text(note))
	s.changed = protocol.Writer(heaptest.Records(s.changed).Entry(s.carts, protocol.Entry{Key: text(key), Element: heaptest.Pointer(0, id)}))
	return id
}

func (s *shop) addCarts(prefix string, count int, note string) {
	for i := range count {
		s.addCart(fmt.Sprint(prefix, i), note)
	}
}

func (s *shop) commit() *protocol.Message {
	records := heaptest.Records(slices.Concat(s.declared, s.changed))
	s.declared, s.changed = nil, nil
	s.declarations.Reset()
	return records.Commit()
}

// show fails the test unless the answer is JSON that fits into a message.
func (s *shop) show(q status.StateRequest, into any) *status.StateValue {
	s.t.Helper()
	v, failure := Show(s.Inspect(), q)
	if failure != nil {
		s.t.Fatalf("%+v: %v", q, failure)
	}
	if sent, err := json.Marshal(v); err != nil || len(sent) > 700<<10 {
		s.t.Fatalf("%+v: %d bytes, error %v", q, len(sent), err)
	}
	if err := json.Unmarshal(v.Value, into); err != nil {
		s.t.Fatal(err)
	}
	return v
}

// expect compares the value at a path, or the beginning of its error.
func (s *shop) expect(path, want string) {
	s.t.Helper()
	v, err := Show(s.Inspect(), status.StateRequest{Path: path, Limit: 10})
	if err != nil && !strings.HasPrefix(err.Cause+": "+err.Text, want) {
		s.t.Errorf("%q: %s: %v\nwant %s", path, err.Cause, err, want)
	} else if err == nil && string(v.Value) != want {
		s.t.Errorf("%q: %s\nwant %s", path, v.Value, want)
	}
}

func TestShow_Paths(t *testing.T) {
	s := newShop(t)
	anna := s.addCart("anna", "tea")
	s.change(anna, heaptest.Pointer(wordSize, anna))
	for _, key := range []string{"a].b", "", "$ref", "\xff", "#1", "bo b"} {
		s.addCart(key, key)
	}
	s.addRoot("shop/a.n", s.allocate("string", text("a")))
	s.addRoot("shop/b.n", s.allocate("string", text("b")))

	for _, path := range []string{
		`main.carts["anna"].note`, "carts[anna].note", ".carts.anna.note", " carts[ `anna` ].next.next.note\r\n", "carts['anna'].note", "carts[“anna”].note",
	} {
		s.expect(path, `"tea"`)
	}
	for path, want := range map[string]string{
		"carts[anna]":        `{"note":"tea","next":{"$ref":"main.carts[anna]"}}`,
		`carts["a].b"].note`: `"a].b"`,
		`carts[""].note`:     `""`,
		`carts["\xff"].note`: `{"$base64":"/w=="}`,
		"carts[#1].note":     `"#1"`,
		"carts[bo b].note":   `"bo b"`,
		"b.n":                `"b"`,
		"n":                  `bad-request: the path "n" fits several roots: shop/a.n, shop/b.n`,
		"arts":               `not-found: the path "arts" begins with no root; the state has main.carts,`,
		"carts[ben]":         `not-found: main.carts has no key "ben"`,
		"carts[#2]":          `not-found: main.carts has no key "#2"`,
		"carts[anna].log":    "not-found: main.carts[anna].log is a field that each copy has for itself, so the state lacks it; `distgear check` explains why",
		"carts[anna].sum":    `not-found: main.carts[anna] has no shared field "sum"; it has mu, note, next`,
		`carts[""].next.mu`:  `not-found: main.carts[""].next has no part "mu": it is nil`,
	} {
		s.expect(path, want)
	}
	for _, path := range []string{"carts[", "carts[]", "carts.", `carts["anna]`, `carts["anna"x]`, "carts[anna]note"} {
		s.expect(path, "bad-request: the path is malformed")
	}

	var carts map[string]any
	s.show(status.StateRequest{Path: "carts", Limit: 7}, &carts)
	if got := slices.Sorted(maps.Keys(carts)); !slices.Equal(got, []string{"", "#1", `$"$ref"`, `$"\xff"`, "a].b", "anna", "bo b"}) {
		t.Errorf("the keys are %q", got)
	}
}

func TestShow_PagesHaveEachEntryOnceWhileTheMapGrows(t *testing.T) {
	const count = 1000
	s, note := newShop(t), strings.Repeat("<", 200)
	s.addCarts("old", count, note)

	seen := map[string]int{}
	for q, pages := (status.StateRequest{Path: "carts"}), 0; ; pages++ {
		s.addCarts(fmt.Sprint("new", pages, "-"), 30, note)
		s.send(s.commit())

		// The limit ends one page, and the size the next.
		var page map[string]any
		q.Limit = []int{5, count}[pages%2]
		v := s.show(q, &page)
		for key, cart := range page {
			if cart, ok := cart.(map[string]any); ok && cart["note"] == note {
				seen[key]++
			}
		}
		if len(v.Omitted) == 0 {
			break
		}
		q.Path, q.After = v.Omitted[0].Path, v.Omitted[0].Next
	}

	for i := range count {
		if times := seen[fmt.Sprint("old", i)]; times != 1 {
			t.Fatalf("the cart %d was shown %d times", i, times)
		}
	}
}

func TestShow_OmissionsLeadToTheRest(t *testing.T) {
	s, note := newShop(t), strings.Repeat("日本語", 9000)
	last := s.addCart(strings.Repeat("k", longestName+1), "")
	for range 2 * mostLevels {
		next := s.allocate("main.cart", text(""))
		s.change(last, heaptest.Pointer(wordSize, next))
		last = next
	}
	s.change(last, text(note))
	s.send(s.commit())

	var all []byte
	for q := (status.StateRequest{Limit: 1}); ; {
		v := s.show(q, new(any))
		if all = append(all, v.Value...); len(v.Omitted) == 0 {
			break
		}
		q.Path, q.After = v.Omitted[0].Path, v.Omitted[0].Next
	}
	if got := slices.DeleteFunc(bytes.Runes(all), func(r rune) bool { return r < 0x80 }); string(got) != note {
		t.Errorf("the pages have %d characters of the note", len(got))
	}

	for _, q := range []status.StateRequest{{After: "1"}, {Path: "carts", After: "x"}} {
		if _, err := Show(s.Inspect(), q); err == nil || err.Cause != status.BadRequest {
			t.Errorf("%+v: %v", q, err)
		}
	}
}

func TestShow_ChangesNothingAndSeesNoHalfCommit(t *testing.T) {
	const count = 3000
	watched, other := newShop(t), newShop(t)
	for _, s := range []*shop{watched, other} {
		s.addCarts("", count, "tea")
		s.Receive(s.process, s.commit().Append(nil))
	}

	refusals := 0
	for busy := true; busy; watched.Work() {
		var carts map[string]any
		if busy = watched.Busy(); watched.Inspect() == nil {
			refusals++
		} else if watched.show(status.StateRequest{Path: "carts", Limit: count}, &carts); len(carts) != count && (len(carts) != 0 || !busy) {
			t.Fatalf("an answer has %d carts", len(carts))
		}
		other.Work()
	}

	if refusals == 0 || len(watched.store) == 0 {
		t.Error("the commit is too small for this test")
	}
	if watched.HeapUsage() != other.HeapUsage() || !maps.Equal(watched.store, other.store) || !bytes.Equal(watched.AppendBinary(nil), other.AppendBinary(nil)) {
		t.Error("the replica that was read differs from the other")
	}
}

func TestShow_FieldsOfALaterBuild(t *testing.T) {
	s := newShop(t)
	s.addCart("old", "a")
	s.define(catalogue.Definition{Name: "main.cart", Kind: catalogue.Struct, Fields: append([]catalogue.Field{{Name: "sum", Type: "int"}}, fieldsOfCart...)})
	s.change(s.addCart("new", "b"), heaptest.Numbers(2*wordSize, binary.LittleEndian.AppendUint64(nil, 1<<64-7)))
	s.send(s.commit())
	s.expect("carts", `{"new":{"note":"b","next":null,"sum":-7},"old":{"note":"a","next":null,"sum":0}}`)
}

func TestShow_AFaultyCatalogueIsAnError(t *testing.T) {
	s := newShop(t)
	s.define(
		catalogue.Definition{Name: "complex128", Kind: catalogue.Complex, Size: 16},
		catalogue.Definition{Name: "time.Time", Kind: catalogue.Struct, Fields: []catalogue.Field{
			{Name: "wall", Type: "complex128"}, {Name: "ext", Type: "int"},
		}},
	)
	s.addRoot("faulty", s.allocate("time.Time", heaptest.Numbers(0, []byte{1})))
	s.expect("faulty", "conflict: the state contradicts")

	name := "string"
	for range 40 {
		s.define(catalogue.Definition{Name: name + "2", Kind: catalogue.Struct, Fields: []catalogue.Field{{Name: "a", Type: name}, {Name: "b", Type: name}}})
		name += "2"
	}
	s.addRoot("huge", s.allocate(name, text("")))
	s.expect("huge", "conflict: a type of the state has too many fields")

	s.send(&protocol.Message{Kind: protocol.Names, Body: []byte{1, 99}})
	s.expect("", "conflict: this hub cannot read the types")
}

func TestLocks_AddsUpAFieldInBoundedRoom(t *testing.T) {
	const count = 2500
	s := newShop(t)
	s.addCarts("", count, "")
	s.send(s.commit())

	mu := s.types.Type("main.cart").Form().Top.Fields[0].Address(1, 0, 0)
	for i := range uint64(count) {
		key, release := protocol.Key{Object: protocol.ID(s.process, s.objects-i), Offset: mu}, s.commit()
		release.Releases = []protocol.Release{{Key: key}}
		s.send(release)
		s.send(&protocol.Message{Kind: protocol.Want, Key: key, Write: i%5 != 0, Needs: protocol.Always})
	}

	got, err := Locks(s.Inspect(), 1)
	if err != nil || got.More || !slices.Equal(got.Locks, []status.MovingLock{{Name: "main.cart.mu", Type: "sync.Mutex", Moves: count, ToRead: count / 5}}) {
		t.Errorf("%+v, error %v", got, err)
	}
	if kept := len(s.Inspect().Moves); kept > count/2 {
		t.Errorf("the hub keeps %d counts", kept)
	}
}

// BenchmarkShow measures how long the largest answers hold up a hub.
func BenchmarkShow(b *testing.B) {
	s := newShop(b)
	s.addCarts("", 100_000, "tea")
	s.send(s.commit())

	for _, limit := range []int{100, 100_000} {
		b.Run(fmt.Sprint(limit), func(b *testing.B) {
			for b.Loop() {
				if _, err := Show(s.Inspect(), status.StateRequest{Limit: limit}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
