package broker

import (
	"context"
	"net"
)

// A Network replaces TCP between clients and embedded servers. Tests supply one in memory, because
// the clock of a synctest bubble stands still while a goroutine waits on a socket. Routes between
// servers always use TCP.
type Network interface {
	// Listen answers each Dial of address (host:port, where port 0 chooses one) with a connection
	// from connect, until stop is called. It returns the address with its port.
	Listen(address string, connect func() (net.Conn, error)) (actual string, stop func())

	// DialContext is like that of [net.Dialer].
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

type networkKey struct{}

// WithNetwork returns a context under which [Dial] and a starting hub use n. The network travels in
// the context so that the public configurations need no field for it.
func WithNetwork(ctx context.Context, n Network) context.Context {
	return context.WithValue(ctx, networkKey{}, n)
}

// NetworkOf returns the network of a context, or nil for TCP.
func NetworkOf(ctx context.Context) Network {
	n, _ := ctx.Value(networkKey{}).(Network)
	return n
}
