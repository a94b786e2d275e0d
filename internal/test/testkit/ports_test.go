package testkit

import (
	"net"
	"testing"
)

func TestFreeAddrs_ReservesUntilTheTestEnds(t *testing.T) {
	addr := FreeAddrs(t, 1)[0]

	// The package keeps no state, so another process would get the same answer.
	if reserve(t, addr) {
		t.Errorf("%s was reserved twice", addr)
	}

	server, err := new(net.ListenConfig).Listen(t.Context(), "tcp", addr)
	if err != nil {
		t.Fatalf("the reservation keeps the server out: %v", err)
	}
	_ = server.Close()
}
