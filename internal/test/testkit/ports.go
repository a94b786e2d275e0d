package testkit

import (
	"math/rand/v2"
	"net"
	"strconv"
	"testing"
)

// FreeAddrs returns n loopback addresses with free TCP ports, for servers that must know their
// addresses before they start. Until the test ends, FreeAddrs returns these ports in no other
// process. They are below the ephemeral range, so no outgoing connection takes one either.
func FreeAddrs(t testing.TB, n int) (all []string) {
	t.Helper()
	for range 100 * n {
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(15000+rand.IntN(15000)))
		if !reserve(t, addr) {
			continue
		}
		if all = append(all, addr); len(all) == n {
			return all
		}
	}

	t.Fatalf("no %d free ports", n)
	return nil
}

// reserve reports whether the TCP port of addr is free and not reserved, and then reserves it.
//
// The reservation is the UDP port of the same number. Unlike a lock file, it works on every system
// and among all users, and a process that is killed leaves nothing behind.
func reserve(t testing.TB, addr string) bool {
	var sockets net.ListenConfig
	reservation, err := sockets.ListenPacket(t.Context(), "udp", addr)
	if err != nil {
		return false
	}

	probe, err := sockets.Listen(t.Context(), "tcp", addr)
	if err != nil {
		_ = reservation.Close()
		return false
	}
	_ = probe.Close()

	t.Cleanup(func() { _ = reservation.Close() })
	return true
}
