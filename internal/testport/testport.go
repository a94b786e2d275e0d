// Package testport finds loopback addresses for test servers that must know each other's addresses
// before they start.
package testport

import (
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"testing"
)

// given records the ports that Free has returned in this process.
var given struct {
	sync.Mutex
	ports map[int]bool
}

// Free returns n loopback addresses with free ports. The ports are below the ephemeral range, so no
// outgoing connection takes one before the server starts or while it restarts.
func Free(t testing.TB, n int) (all []string) {
	t.Helper()
	given.Lock()
	defer given.Unlock()
	if given.ports == nil {
		given.ports = map[int]bool{}
	}

	for range 100 * n {
		port := 15000 + rand.IntN(15000)
		if given.ports[port] {
			continue
		}

		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", addr)
		if err != nil {
			continue
		}
		_ = l.Close() // it was only a probe

		given.ports[port] = true
		if all = append(all, addr); len(all) == n {
			return all
		}
	}

	t.Fatalf("no %d free ports", n)
	return nil
}
