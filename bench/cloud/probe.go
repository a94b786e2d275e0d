package cloud

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"time"
)

// MeasureRoundTrip returns the median time in which a byte goes to a server at host and back.
func MeasureRoundTrip(ctx context.Context, host string) (_ time.Duration, err error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, listener.Close()) }()

	client, err := new(net.Dialer).DialContext(ctx, "tcp", listener.Addr().String())
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, client.Close()) }()
	server, err := listener.Accept()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, server.Close()) }()

	took := make([]time.Duration, 101)
	for i := range took {
		began := time.Now()
		if err := errors.Join(passByte(client, server), passByte(server, client)); err != nil {
			return 0, err
		}
		took[i] = time.Since(began)
	}
	slices.Sort(took)
	return took[len(took)/2], nil
}

func passByte(from, to net.Conn) error {
	b := []byte{0}
	if _, err := from.Write(b); err != nil {
		return err
	}
	_, err := io.ReadFull(to, b)
	return err
}
