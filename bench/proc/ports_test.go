package proc

import (
	"net"
	"testing"
)

func TestFreeAddressesAreNotGivenOutAgain(t *testing.T) {
	seen := map[string]bool{}
	checkNew := func(address string) {
		if seen[address] {
			t.Fatalf("%s was given out twice", address)
		}
	}

	for range 400 {
		addresses, err := FreeAddresses(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		checkNew(addresses[0])
		seen[addresses[0]] = true
	}

	// Nor does the system choose one of them for a listener.
	for range 400 {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
		checkNew(l.Addr().String())
	}
}
