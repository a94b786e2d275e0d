package proc

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"time"
)

const (
	// The ports are below the ephemeral range. The system could give one of that range to another
	// process before the server listens, or while it restarts.
	firstPort, portCount = 15000, 15000

	// reservedFor is how long a port stays reserved, unless the process ends earlier.
	reservedFor = 10 * time.Minute
)

// FreeAddresses returns loopback addresses for servers that must know them before they start. No
// process listens on them now, and other trials and the project's tests do not choose them.
func FreeAddresses(ctx context.Context, count int) (all []string, err error) {
	for attempts := 0; len(all) < count; attempts++ {
		if attempts == 100*count {
			return nil, fmt.Errorf("found only %d of %d free ports: %w", len(all), count, err)
		}

		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(firstPort+rand.IntN(portCount)))
		if err = reserve(ctx, address); err == nil {
			all = append(all, address)
		}
	}
	return all, nil
}

// reserve checks that a TCP port is free. As in testkit.FreeAddrs, the reservation is the UDP port of
// the same number.
func reserve(ctx context.Context, address string) error {
	var sockets net.ListenConfig
	reservation, err := sockets.ListenPacket(ctx, "udp", address)
	if err != nil {
		return err
	}

	probe, err := sockets.Listen(ctx, "tcp", address)
	if err != nil {
		_ = reservation.Close() // nothing was sent
		return err
	}

	time.AfterFunc(reservedFor, func() { _ = reservation.Close() })
	return probe.Close()
}
