// Package direct connects two nodes by TCP, without the hub in between.
//
//	l, err := direct.Listen(ctx, address, encrypt) // one node; it sends l.Offer through the hub
//	conn, err := l.Accept(ctx)
//
//	conn, err := direct.Dial(ctx, &offer)          // the other node
//
//	s := direct.NewStream(conn, 0)                 // both
//
// # Guarantees
//
// Only the receiver of an offer can connect, because the offer has a secret. So a connection is as
// authentic as the message through the hub that carried its offer. A listener serves one connection
// and is then closed. With encryption, the offer also names the listener's certificate, which is
// made for this connection alone.
//
// Dial writes nothing before the listener has greeted as the offer says, so a false offer cannot make
// a node send bytes to another service.
//
// # Failures
//
// Every error ends the connection. A Stream then returns the messages that the peer has not
// confirmed, for the caller to send another way.
package direct

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
)

// HandshakeTimeout limits connecting, and the handshake of one connection.
const HandshakeTimeout = 2 * time.Second

const tokenBytes = 16

var errStranger = errors.New("the other end is not the node of the offer")

// An Offer invites one node to connect.
type Offer struct {
	Address     netip.AddrPort // invalid: the sender cannot listen, and asks for an offer
	Greeting    []byte         // what the listener sends first; it also names the connection
	Secret      []byte         // what the dialer answers
	Certificate []byte         // SHA-256 of the listener's certificate; empty: no encryption
	Counter     bool           // it answers an offer that could not be taken, and is not answered by another
}

// Bytes encodes the offer: address, greeting, secret and certificate, each with its length, and a
// byte of flags. Later releases may append fields.
func (o *Offer) Bytes() []byte {
	address, _ := o.Address.AppendText(nil) // never fails
	var b []byte
	for _, field := range [][]byte{address, o.Greeting, o.Secret, o.Certificate} {
		b = binenc.AppendBytes(b, field)
	}

	if o.Counter {
		return append(b, 1)
	}
	return append(b, 0)
}

// ParseOffer decodes the result of Offer.Bytes, and reports whether it is well formed.
func ParseOffer(b []byte) (o Offer, ok bool) {
	r := binenc.NewLenientReader(b)
	err := o.Address.UnmarshalText(r.Bytes())
	o.Greeting, o.Secret, o.Certificate, o.Counter = r.Bytes(), r.Bytes(), r.Bytes(), r.Byte()&1 != 0

	complete := !o.Address.IsValid() || len(o.Greeting) == tokenBytes && len(o.Secret) == tokenBytes
	return o, err == nil && !r.Bad() && complete
}

// A Greeter is the listening side of an offer. With a listener of the caller's, it serves any number of connections.
type Greeter struct {
	Offer Offer

	tls *tls.Config // nil without encryption
}

// NewGreeter returns a greeter whose offer has no address yet.
func NewGreeter(encrypt bool) (*Greeter, error) {
	g := &Greeter{Offer: Offer{Greeting: newToken(), Secret: newToken()}}
	if encrypt {
		certificate, err := newCertificate()
		if err != nil {
			return nil, err
		}
		sum := sha256.Sum256(certificate.Certificate[0])
		g.Offer.Certificate = sum[:]
		g.tls = &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true}
	}
	return g, nil
}

// Greet returns a connection whose dialer knows the secret. After an error, tcp is closed.
func (g *Greeter) Greet(ctx context.Context, tcp net.Conn) (net.Conn, error) {
	return shakeHands(ctx, tcp, g.greet)
}

// A Listener waits for the one connection of its offer.
type Listener struct {
	*Greeter

	tcp net.Listener
}

// Listen listens on a free port of address. Accept must follow.
func Listen(ctx context.Context, address netip.Addr, encrypt bool) (*Listener, error) {
	g, err := NewGreeter(encrypt)
	if err != nil {
		return nil, err
	}

	l := &Listener{Greeter: g}
	if l.tcp, err = new(net.ListenConfig).Listen(ctx, "tcp", netip.AddrPortFrom(address, 0).String()); err != nil {
		return nil, err
	}
	l.Offer.Address = netip.AddrPortFrom(address, uint16(l.tcp.Addr().(*net.TCPAddr).Port))
	return l, nil
}

func newToken() []byte {
	b := make([]byte, tokenBytes)
	_, _ = rand.Read(b) // never fails
	return b
}

// newCertificate returns a certificate without names or dates: the dialer compares its hash.
func newCertificate() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}

	template := &x509.Certificate{}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}

// Accept returns the first connection that knows the secret, or an error when ctx ends. It closes the
// listener in any case. Handshakes take turns: a stranger can make the offer fail, but can cost no more.
func (l *Listener) Accept(ctx context.Context) (net.Conn, error) {
	defer l.tcp.Close()
	defer context.AfterFunc(ctx, func() { l.tcp.Close() })()

	for {
		tcp, err := l.tcp.Accept()
		if err != nil {
			return nil, errors.Join(context.Cause(ctx), err)
		}
		if conn, err := l.Greet(ctx, tcp); err == nil {
			return conn, nil
		}
	}
}

// greet is the listener's half of the handshake.
func (g *Greeter) greet(conn net.Conn) (net.Conn, error) {
	if _, err := conn.Write(g.Offer.Greeting); err != nil {
		return nil, err
	}
	if g.tls != nil {
		conn = tls.Server(conn, g.tls)
	}
	return conn, expect(conn, g.Offer.Secret)
}

// Dial connects to the listener of an offer.
func Dial(ctx context.Context, o *Offer) (net.Conn, error) {
	tcp, err := o.dial(ctx)
	if err != nil {
		return nil, err
	}
	return shakeHands(ctx, tcp, o.answerGreeting)
}

// DialWrapped is Dial with a connection of the caller's in place of the socket.
func DialWrapped(ctx context.Context, o *Offer, wrap func(tcp net.Conn) net.Conn) (net.Conn, error) {
	tcp, err := o.dial(ctx)
	if err != nil {
		return nil, err
	}
	return shakeHands(ctx, wrap(tcp), o.answerGreeting)
}

func (o *Offer) dial(ctx context.Context) (net.Conn, error) {
	dialer := net.Dialer{Timeout: HandshakeTimeout}
	return dialer.DialContext(ctx, "tcp", o.Address.String())
}

// answerGreeting is the dialer's half of the handshake.
func (o *Offer) answerGreeting(conn net.Conn) (net.Conn, error) {
	if err := expect(conn, o.Greeting); err != nil {
		return nil, err
	}

	if len(o.Certificate) > 0 {
		conn = tls.Client(conn, &tls.Config{
			MinVersion:         tls.VersionTLS13,
			InsecureSkipVerify: true, // no authority is involved; VerifyConnection accepts one certificate
			VerifyConnection: func(state tls.ConnectionState) error {
				sum := sha256.Sum256(state.PeerCertificates[0].Raw)
				return compare(sum[:], o.Certificate)
			},
		})
	}
	_, err := conn.Write(o.Secret)
	return conn, err
}

// shakeHands runs one half of the handshake, until ctx ends or HandshakeTimeout has passed. After an
// error, tcp is closed.
func shakeHands(ctx context.Context, tcp net.Conn, half func(net.Conn) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()

	stop := context.AfterFunc(ctx, func() { tcp.Close() })
	conn, err := half(tcp)
	if !stop() {
		err = context.Cause(ctx)
	}
	if err != nil {
		tcp.Close()
		return nil, err
	}
	return conn, nil
}

func expect(r io.Reader, want []byte) error {
	got := make([]byte, len(want))
	if _, err := io.ReadFull(r, got); err != nil {
		return err
	}
	return compare(got, want)
}

func compare(got, want []byte) error {
	if subtle.ConstantTimeCompare(got, want) != 1 {
		return errStranger
	}
	return nil
}
