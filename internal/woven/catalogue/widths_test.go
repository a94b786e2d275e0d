package catalogue

import (
	"strings"
	"testing"
)

func TestWiden(t *testing.T) {
	for pair, want := range map[string]bool{
		"uint32 uint64": true, "int8 int": true, "int int64": true, "uint32 int64": true, "float32 float64": true,
		"map[uint64]uint32 map[uint64]uint64": true, "map[[2]a.B[c]]map[d][]int16 map[[2]a.B[c]]map[d][]int32": true,
		"*[3]float32 *[3]float64": true, "[][2]int32 [][2]int64": true, "sync/atomic.Int32 sync/atomic.Int64": true,

		"int64 int32": false, "int32 uint64": false, "uint32 int32": false, "int32 float64": false, "int32 int32": false, "bool8 int": false,
		"map[uint32]int map[uint64]int": false, "[2]int32 [3]int64": false, "[]int32 *int64": false, "[]uint8 []int32": false,
		"[][]int32 [][]int64": false, "[]map[a]int32 []map[a]int64": false, "main.count int64": false, "int32 sync/atomic.Int64": false,
		"*sync/atomic.Int32 *sync/atomic.Int64": false, "a.B[int32] a.B[int64]": false,
	} {
		stored, own, _ := strings.Cut(pair, " ")
		if _, got := Widen(stored, own); got != want {
			t.Errorf("%s to %s: got %t", stored, own, got)
		}
	}
}

func TestWidening_DefinesWhatIsNotStoredYet(t *testing.T) {
	w, _ := Widen("map[string][][12]uint16", "map[string][][12]uint64")
	c := withTypes(t, w.Definitions()...)
	element, count := c.Type(c.Type(c.Type("map[string][][12]uint16").Elem).Elem).Elements()
	if count != 12 || element.AsNumber() != (Number{Uint, 2}) {
		t.Errorf("got %d of %+v", count, element)
	}
}

func TestWidening_Conflicts(t *testing.T) {
	widened := func(stored, own string) []Widening {
		w, _ := Widen(stored, own)
		w.Name = "main.shard.index"
		return []Widening{w}
	}

	outgrown := widened("int16", "int32")[0].Outgrown()
	for own, isRefused := range map[string]bool{"int16": true, "int32": false, "int64": false} {
		if got := outgrown.ConflictOfOutgrown(widened("int16", own), new(Rules)); (got != "") != isRefused {
			t.Errorf("%s: got %q", own, got)
		}
	}
	if got := outgrown.ConflictOfOutgrown(nil, &Rules{Dropped: []string{"main.shard.index"}}); got != "" {
		t.Errorf("a build that drops the field: got %q", got)
	}
}
