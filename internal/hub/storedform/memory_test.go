package storedform

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func testTypes() *Types {
	types := &Types{MostFields: 100}
	for _, d := range []catalogue.Definition{
		{Name: "int16", Kind: catalogue.Int, Size: 2},
		{Name: "float32", Kind: catalogue.Float, Size: 4},
		{Name: "string", Kind: catalogue.String},
		{Name: "any", Kind: catalogue.Interface},
		{Name: "main.key", Kind: catalogue.Struct, Fields: []catalogue.Field{{Name: "n", Type: "int16"}, {Name: "f", Type: "float32"}, {Name: "s", Type: "string"}}},
	} {
		types.Add(d.Entry())
	}
	return types
}

func zeroOf(t *Type) *Memory {
	m := new(Memory)
	m.Reset(t, t.Count)
	return m
}

func TestDecode_ReadsChangesAsACopyDoes(t *testing.T) {
	key := testTypes().Defined("main.key")
	n, text := key.Start().Member(key.Form().Top.Fields[0]), key.Start().Member(key.Form().Top.Fields[2])

	changes := Changes{protocol.ChangeMasked, 0, 1, 0b10, 9, 1, 9, 9, 9, 9, 9, 9}
	changes.Leaf(WordSize, catalogue.String, TextLeaf([]byte("first")))
	changes.Leaf(WordSize, catalogue.String, TextLeaf([]byte("last")))
	m := zeroOf(key)
	err := m.Decode(changes.End())

	clear(changes) // the hub reuses its pages
	if m.Number(n).Int() != 256 || string(m.Leaf(text).Text) != "last" || err != nil {
		t.Errorf("%d, %q, error %v", m.Number(n).Int(), m.Leaf(text).Text, err)
	}
}

func TestDecode_ReportsWhatNoFieldHas(t *testing.T) {
	number := testTypes().Defined("int16")
	var withoutKind Changes
	withoutKind.Numbers(catalogue.WideKey(0), []byte{0, 9, 0, 0, 0, 0, 0, 0, 0})

	for _, damaged := range []Changes{{protocol.ChangeBytes, 2, 1, 9}, {protocol.ChangeMethods, 0, 0}, withoutKind} {
		damaged.Numbers(0, []byte{7})
		m := zeroOf(number)
		if err := m.Decode(damaged.End()); err == nil || m.Number(number.Start()).Int() != 7 {
			t.Errorf("%x: %d, error %v", damaged, m.Number(number.Start()).Int(), err)
		}
	}
}

func TestMemory_ZeroesTakeNoRoom(t *testing.T) {
	array := testTypes().Named("[100000]int16")
	if m := zeroOf(array); !m.IsZero(array.Start()) || len(m.others) > 0 {
		t.Errorf("%d blocks", len(m.others))
	}
}

// Copies of all releases derive these bytes.
func TestIdentify_StoredBytes(t *testing.T) {
	types := testTypes()
	key := types.Defined("main.key")
	identify := func(f float64, padding byte) Key {
		m := zeroOf(key)
		m.SetNumbers(0, appendFloat([]byte{7, 0, padding, padding}, f, 4))
		m.SetLeaf(WordSize, TextLeaf([]byte("a")))
		return Identifier{}.Identify(m, key)
	}

	long, holder := bytes.Repeat([]byte("a"), LongString), types.Defined("any")
	for _, c := range []struct {
		got  []byte
		want string
	}{
		{identify(0, 0).Identity, "00070001000161"},
		{identify(math.Copysign(0, -1), 9).Identity, "00070001000161"},
		{identify(2, 0).Identity, "000700018080808080808080400161"},
		{ScalarID(types.Defined("int16"), types.Defined("int16"), []byte{7, 0}), "010002070000"},
		{ScalarID(types.Defined("int16"), types.Defined("int16"), []byte{0, 0}), "00"},
		{ScalarID(types.Defined("string"), types.Defined("string"), []byte("a")), "0800016100"},
		{ScalarID(types.Defined("string"), types.Defined("string"), long), fmt.Sprintf("008008%x", long)},
		{ScalarID(holder, types.Defined("int16"), []byte{7, 0}), "00200700"},
		{ScalarID(holder, types.Defined("string"), []byte("a")), "00220161"},
	} {
		if got := fmt.Sprintf("%x", c.got); got != c.want {
			t.Errorf("got %.50s, want %.50s", got, c.want)
		}
	}
	if !identify(math.NaN(), 0).HasNaN {
		t.Error("a NaN is not reported")
	}
}
