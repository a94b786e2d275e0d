package shared_test

import (
	"testing"

	"github.com/distgear/distgear/shared"
)

// BenchmarkAtomicallyAlone moves a unit between entries of two maps.
func BenchmarkAtomicallyAlone(b *testing.B) {
	ctx, n := b.Context(), alone(b)
	from, to := shared.NewMap[int, int](n, "from"), shared.NewMap[int, int](n, "to")

	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		key := i % 1000
		if err := shared.Atomically(ctx, n, func(tx *shared.Tx) error {
			had, _, _ := from.In(tx).Load(key)
			has, _, err := to.In(tx).Load(key)
			from.In(tx).Store(key, had-1)
			to.In(tx).Store(key, has+1)
			return err
		}); err != nil {
			b.Fatal(err)
		}
	}
}
