package tests_test

import (
	"context"
	"fmt"
	"log"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/shared"
)

// book gives a guest the next seat. Without the lock, two processes could choose the same one.
func book(ctx context.Context, n *distgear.Node, guest string) (seat int, err error) {
	seats := shared.NewMap[int, string](n, "seats")
	err = shared.NewMutex(n, "booking").Do(ctx, func(ctx context.Context, _ shared.Token) error {
		taken, err := seats.Len(ctx)
		if err != nil {
			return err
		}
		seat = taken + 1
		return seats.Store(ctx, seat, guest)
	})
	return seat, err
}

func Example_shared() {
	ctx := context.Background()
	n, err := distgear.Join(ctx, distgear.Config{}) // alone, or where DISTGEAR_HUB says
	if err != nil {
		log.Fatal(err)
	}

	for _, guest := range []string{"Ann", "Bob"} {
		seat, err := book(ctx, n, guest)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(guest, "has seat", seat)
	}

	if err := n.Leave(ctx); err != nil {
		log.Fatal(err)
	}
	// Output:
	// Ann has seat 1
	// Bob has seat 2
}
