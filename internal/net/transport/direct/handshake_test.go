package direct

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/netip"
	"reflect"
	"testing"
)

// listen returns an offer, and a channel with the connection that its listener accepts.
func listen(t *testing.T, encrypt bool) (Offer, chan net.Conn) {
	l, err := Listen(t.Context(), netip.MustParseAddr("127.0.0.1"), encrypt)
	if err != nil {
		t.Fatal(err)
	}

	accepted := make(chan net.Conn, 1) // the test may not take it
	go func() {
		conn, _ := l.Accept(t.Context())
		accepted <- conn
	}()
	return l.Offer, accepted
}

func TestHandshake_OnlyWithTheSecret(t *testing.T) {
	for _, encrypt := range []bool{false, true} {
		offer, accepted := listen(t, encrypt)

		guess := offer
		guess.Secret = newToken()
		stranger, err := Dial(t.Context(), &guess)
		if err != nil {
			t.Fatal(err)
		}
		if rest, _ := io.ReadAll(stranger); len(rest) > 0 {
			t.Fatalf("a stranger got %q", rest)
		}
		stranger.Close()

		ours, err := Dial(t.Context(), &offer)
		if err != nil {
			t.Fatal(err)
		}
		theirs := <-accepted
		if _, isTLS := ours.(*tls.Conn); isTLS != encrypt || theirs.RemoteAddr().String() != ours.LocalAddr().String() {
			t.Fatalf("encrypt %t: %T from %v, and %v was accepted", encrypt, ours, ours.LocalAddr(), theirs.RemoteAddr())
		}
		ours.Close()
		theirs.Close()
	}
}

func TestDial_RefusesAnotherCertificate(t *testing.T) {
	offer, _ := listen(t, true)
	offer.Certificate = bytes.Repeat([]byte{1}, len(offer.Certificate))
	if _, err := Dial(t.Context(), &offer); err == nil {
		t.Fatal("it connected")
	}
}

func TestDial_WritesNothingToAnotherService(t *testing.T) {
	service, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()

	got := make(chan []byte)
	go func() {
		conn, _ := service.Accept()
		defer conn.Close()
		_, _ = conn.Write(make([]byte, tokenBytes))
		b, _ := io.ReadAll(conn)
		got <- b
	}()

	_, err = Dial(t.Context(), &Offer{Address: netip.MustParseAddrPort(service.Addr().String()), Greeting: newToken(), Secret: newToken()})
	if b := <-got; err == nil || len(b) > 0 {
		t.Fatalf("%v; the service got %q", err, b)
	}
}

func TestAccept_EndsWithItsContext(t *testing.T) {
	l, err := Listen(t.Context(), netip.MustParseAddr("127.0.0.1"), false)
	if err != nil {
		t.Fatal(err)
	}
	silent, err := net.Dial("tcp", l.Offer.Address.String())
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()

	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, _ = silent.Read(make([]byte, 1))
		cancel()
	}()
	if _, err := l.Accept(ctx); err == nil {
		t.Fatal("it accepted")
	}
}

func TestParseOffer(t *testing.T) {
	want := Offer{netip.MustParseAddrPort("[2001:db8::1]:40000"), newToken(), newToken(), []byte("sum"), true}
	b := want.Bytes()
	if got, ok := ParseOffer(append(b, "a later field"...)); !ok || !reflect.DeepEqual(got, want) {
		t.Fatalf("%+v, %t", got, ok)
	}
	for n := range len(b) {
		if _, ok := ParseOffer(b[:n]); ok {
			t.Fatalf("the first %d bytes pass", n)
		}
	}

	if got, ok := ParseOffer(new(Offer).Bytes()); !ok || got.Address.IsValid() {
		t.Fatalf("without an address: %+v, %t", got, ok)
	}
}
