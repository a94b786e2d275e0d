package broker

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

// slowLink forwards one connection to a server, whose answers arrive at 8 MB/s at most.
func slowLink(t *testing.T, target string) (address string) {
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	var wg sync.WaitGroup
	t.Cleanup(func() { listener.Close(); wg.Wait() })
	wg.Go(func() {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		defer client.Close()
		server, err := new(net.Dialer).DialContext(t.Context(), "tcp", target)
		if err != nil {
			return
		}
		wg.Go(func() { _, _ = io.Copy(server, client); server.Close() })

		pace := time.NewTicker(4 * time.Millisecond)
		defer pace.Stop()
		for ; err == nil; <-pace.C {
			_, err = io.CopyN(client, server, 32<<10)
		}
	})
	return listener.Addr().String()
}

// The rest of an answer that was given up delays the next one. If each further try asked for as much again,
// the link would never drain.
func TestLog_ReadOverASlowLink(t *testing.T) {
	t.Parallel()
	server, near := startStore(t, ServerConfig{Listen: "127.0.0.1:0", Tier: File, Dir: t.TempDir(), Logger: quiet()})
	records := slices.Repeat([]string{strings.Repeat("x", 400_000)}, 14)
	if err := appendAll(t, openLog(t, near, LogConfig{}), 0, records...); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	far, err := Dial(ctx, ConnConfig{URLs: slowLink(t, strings.TrimPrefix(server.URL(), "nats://")), Logger: quiet()})
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	l := openLog(t, far, LogConfig{})

	errEnough := errors.New("enough")
	_, _ = l.Read(ctx, 1, func(uint64, []byte) error { return errEnough })

	for next := uint64(1); next <= uint64(len(records)); {
		if next, err = l.Read(ctx, next, func(uint64, []byte) error { return nil }); err != nil && !errors.Is(err, ErrUnavailable) {
			t.Fatalf("at record %d: %v", next, err)
		}
	}
}
