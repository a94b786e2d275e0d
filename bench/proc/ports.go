package proc

import (
	"context"
	"net"
)

// FreeAddresses returns loopback addresses on which no process listens now.
func FreeAddresses(ctx context.Context, count int) (all []string, err error) {
	var listeners []net.Listener // open until the end, so that the addresses differ
	defer func() {
		for _, l := range listeners {
			_ = l.Close() // nothing was accepted
		}
	}()

	for range count {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		listeners, all = append(listeners, l), append(all, l.Addr().String())
	}
	return all, nil
}
