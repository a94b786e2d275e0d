package space_test

import (
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/space"
)

// BenchmarkAlone writes and takes an entry of 100 bytes in a process that is alone.
func BenchmarkAlone(b *testing.B) {
	type order struct {
		ID, Count  int
		Name, Path string
	}

	for name, patterns := range map[string][]space.Pattern{"open": nil, "pattern": {space.Eq("Count", 100)}} {
		b.Run(name, func(b *testing.B) {
			ctx, s := b.Context(), space.New[order](join(b, distgear.Config{}), "s")
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				_, writeErr := s.Write(ctx, order{1e9 + i, 100, "blue gear", "/srv/shelf/orders/2026/november/000001.log"})
				if got, err := s.Take(ctx, patterns...); got.ID != 1e9+i || err != nil || writeErr != nil {
					b.Fatal(got, err, writeErr)
				}
			}
		})
	}
}
