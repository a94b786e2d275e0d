package stateview

// These tests have keys and values that package statedump must treat in the same way.

import (
	"bytes"
	"testing"

	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func (s *shop) declareInts(length uint64) uint64 {
	shape := protocol.Writer{byte(protocol.Array)}
	shape.Uint(length * wordSize)
	shape.Uint(s.types.Type("int").Number)
	shape.Uint(length)
	shape.Bool(true)
	return s.declare(shape)
}

func slice(array, length, capacity uint64) []byte {
	pointer := heaptest.Pointer(0, array)
	return append(pointer[:len(pointer)-1], heaptest.Numbers(wordSize, append(word(length), word(capacity)...))...)
}

// addMap adds a root of one map type, whose one entry names another.
func (s *shop) addMap(root, declared, stored string, e protocol.Entry) {
	var mapType, entries protocol.Writer
	mapType.Uint(s.types.Type(stored).Number)
	entries.Entry(e)

	id := s.declare(protocol.Writer{byte(protocol.Map), 0})
	s.changed.Record(protocol.RecordEntries, id)
	s.changed.Bytes(mapType)
	s.changed.Bytes(entries)
	s.addRoot(root, s.allocate(declared, heaptest.Pointer(0, id)))
}

func TestShow_ANilChannel(t *testing.T) {
	s := newShop(t)
	s.define(catalogue.Definition{Name: "chan int", Kind: catalogue.Chan, Elem: "int"})
	s.addRoot("main.jobs", s.allocate("chan int", heaptest.Numbers(0, word(0))))
	s.expect("", `{"main.carts":{},"main.jobs":null}`)
}

// An export refuses such a slice, and its advice is to set it.
func TestEdit_FixesASliceThatIsLongerThanItsCapacity(t *testing.T) {
	s := newShop(t)
	s.define(catalogue.Definition{Name: "[]int", Kind: catalogue.Slice, Elem: "int"})
	array := s.declareInts(1)
	s.change(array, heaptest.Numbers(0, word(7)))
	s.addRoot("main.queue", s.allocate("[]int", slice(array, 3, 1)))

	s.expect("queue", `{"$opaque":"[]int"}`)
	if p, err := s.plan("queue", "[7,0,0]"); err != nil || len(p.Records) == 0 || string(p.New) != "[7,0,0]" {
		t.Errorf("%+v, error %v", p, err)
	}
}

func TestShow_AMapWithWiderElementsThanItsField(t *testing.T) {
	s := newShop(t)
	s.define(
		catalogue.Definition{Name: "int32", Kind: catalogue.Int, Size: 4},
		catalogue.Definition{Name: "map[string]int32", Kind: catalogue.Map, Key: "string", Elem: "int32"},
		catalogue.Definition{Name: "map[string]int", Kind: catalogue.Map, Key: "string", Elem: "int"},
	)
	s.addMap("main.sums", "map[string]int32", "map[string]int", protocol.Entry{Key: text("anna"), Element: heaptest.Numbers(0, word(1<<32+7))})
	s.expect("sums", `{"anna":4294967303}`)
}

// The script state_keys.txtar of package cli has this with real copies.
func TestEdit_AKeyWhoseStructHasLostAField(t *testing.T) {
	s := newShop(t)
	s.define(
		catalogue.Definition{Name: "main.seat", Kind: catalogue.Struct, Fields: []catalogue.Field{{Name: "row", Type: "int"}, {Name: "former", Type: "int"}}},
		catalogue.Definition{Name: "map[main.seat]string", Kind: catalogue.Map, Key: "main.seat", Elem: "string"},
	)
	var fact protocol.Writer
	fact.Text(catalogue.Fact{Subject: catalogue.KeyType, Name: "main.seat", Value: "{row}"}.Entry())
	s.send(&protocol.Message{Kind: protocol.Names, Body: fact})

	identity := func(row uint64) []byte { return append([]byte{0}, word(row)...) }
	s.addMap("main.seats", "map[main.seat]string", "map[main.seat]string", protocol.Entry{Key: heaptest.Numbers(0, word(7)), Identity: identity(7), Element: text("anna")})
	s.expect(`seats[{"row":7,"former":0}]`, `"anna"`)

	var want protocol.Writer
	want.Entry(protocol.Entry{Key: heaptest.Numbers(0, word(8)), Identity: identity(8), Element: text("bert")})
	if p, err := s.plan(`seats[{"row":8,"former":0}]`, `"bert"`); err != nil || !bytes.Contains(p.Records, want) {
		t.Errorf("%+v, error %v", p, err)
	}
}
