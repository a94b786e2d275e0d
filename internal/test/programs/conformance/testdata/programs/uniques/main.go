// Handles of equal values are equal, whichever goroutine made them; netip depends on that.
package main

import (
	"fmt"
	"net/netip"
	"strings"
	"unique"

	"corpus/internal/steps"
)

func main() {
	var handles [4]unique.Handle[string]

	var addresses [4][2]netip.Addr
	steps.Together(4, func(i int) {
		handles[i] = unique.Make(strings.Repeat("x", 3))
		addresses[i] = [2]netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1%zone")}
	})
	for i, h := range handles {
		fmt.Println(h == unique.Make("xxx"), h.Value(), addresses[i] == addresses[0], addresses[i][0].Is4(), addresses[i])
	}
}
