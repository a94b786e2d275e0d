package coordinator

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestTokenTable_IsAnOrderedMap(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	var table tokenTable
	model := map[protocol.Key]*packedToken{}

	for range 20 {
		for range 10 * longestRow {
			id := random.Uint64N(8)
			key := protocol.Key{Object: id, Offset: random.Uint64N(1 << (2 * id))}
			if table.get(key) != model[key] {
				t.Fatalf("%v has another token than was set", key)
			}
			model[key] = new(packedToken)
			table.set(key, model[key])
		}

		freed := random.Uint64N(8)
		table.forget(freed)
		maps.DeleteFunc(model, func(key protocol.Key, _ *packedToken) bool { return key.Object == freed })

		var keys []protocol.Key
		table.each(func(key protocol.Key, _ *packedToken) { keys = append(keys, key) })
		if table.count != len(model) || !slices.Equal(keys, slices.SortedFunc(maps.Keys(model), compareKeys)) {
			t.Fatalf("the table counts %d keys and visits %d, want the model's %d in order", table.count, len(keys), len(model))
		}
	}
}

// BenchmarkTakeTokens is how long the hub waits when a process drops an array with a million tokens.
func BenchmarkTakeTokens(b *testing.B) {
	m := New(nil)
	for i := range uint64(1_000_000) {
		m.storeToken(protocol.Key{Object: 1, Offset: 8 * i}, &token{writer: uint32(1 + i%4)})
	}
	for b.Loop() {
		m.takeTokens(2, 1)
	}
}
