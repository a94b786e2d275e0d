package broker

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
)

func quiet() *slog.Logger { return slog.New(slog.NewTextHandler(io.Discard, nil)) }

// silent is an address that takes connections and never answers, as a hub that stands
// still does, or a road that loses packets.
func silent(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return "nats://" + l.Addr().String()
}

func start(t *testing.T, cfg ServerConfig) *Server {
	t.Helper()
	cfg.Logger = quiet()
	s, err := StartServer(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// Addresses that lead nowhere cost a client nothing that can be felt: neither when it
// connects nor when its server ends. A client that waited for one of them would wait for an hour.
func TestDial_DeadAddresses(t *testing.T) {
	a, b := start(t, ServerConfig{Listen: "127.0.0.1:0"}), start(t, ServerConfig{Listen: "127.0.0.1:0"})
	up := make(chan struct{}, 2)
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	c, err := Dial(ctx, ConnConfig{
		URLs: strings.Join([]string{silent(t), silent(t), a.URL(), b.URL()}, ","), Logger: quiet(), OnUp: func() { up <- struct{}{} },
		dialTimeout: time.Hour,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	testkit.Measured(t, "the first connection", time.Since(began), dialTimeout)

	began = time.Now()
	if c.nc.ConnectedUrl() == a.URL() {
		a.Close()
	} else {
		b.Close()
	}
	testkit.Receive(t, "the connection to the other server", up)
	testkit.Measured(t, "the second connection", time.Since(began), dialTimeout)
}

// pair starts a cluster of two servers, and waits until they have met.
func pair(t *testing.T, token string, tier Tier) []*Server {
	t.Helper()
	routes := testkit.FreeAddrs(t, 2)
	var all []*Server
	for i, route := range routes {
		all = append(all, start(t, ServerConfig{
			Listen: "127.0.0.1:0", Token: token, Tier: tier, Cluster: &Cluster{Server: fmt.Sprint("s", i), Listen: route, Routes: routes},
		}))
	}
	testkit.Eventually(t, "the servers meet", func() bool { return all[0].nats.NumRoutes() > 0 && all[1].nats.NumRoutes() > 0 })
	return all
}

// hashLike is a token that the server would take for a hash.
const hashLike = "$2a$11$abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0"

// Who was given the address of one server of a cluster finds the others.
func TestDial_OneAddressOfACluster(t *testing.T) {
	t.Parallel()
	all := pair(t, hashLike, None)
	up := make(chan struct{}, 1)
	c, err := Dial(t.Context(), ConnConfig{URLs: all[0].URL(), Token: hashLike, Logger: quiet(), OnUp: func() { up <- struct{}{} }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	testkit.Eventually(t, "the server announces the other one", func() bool { return len(c.nc.DiscoveredServers()) > 0 })

	began := time.Now()
	all[0].Close()
	testkit.Receive(t, "the connection to the other server", up)
	t.Logf("connected to the other after %v", time.Since(began))
}

// awaitAdvertised waits until a connection knows of another server.
func awaitAdvertised(t *testing.T, c *Conn) {
	t.Helper()
	testkit.Eventually(t, "the server announces the other one", func() bool {
		c.dialer.mu.Lock()
		defer c.dialer.mu.Unlock()
		return len(c.dialer.advertised) > 0
	})
}

// A client also finds a server that has joined after it, even if its own server has withdrawn that address again.
func TestDial_AServerThatJoinsLater(t *testing.T) {
	t.Parallel()
	for name, isWithdrawn := range map[string]bool{"advertised": false, "withdrawn": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			// Only the second server dials. If both did, they might drop their first routes as duplicates.
			addresses := testkit.FreeAddrs(t, 4)
			clients, routes := addresses[:2], addresses[2:]
			startServer := func(i int) *Server {
				cluster := &Cluster{Server: fmt.Sprint("s", i), Listen: routes[i], Routes: routes[:i+1]}
				return start(t, ServerConfig{Listen: clients[i], Token: hashLike, Tier: None, Cluster: cluster})
			}

			first, up := startServer(0), make(chan struct{}, 1)
			c, err := Dial(t.Context(), ConnConfig{URLs: first.URL(), Token: hashLike, Logger: quiet(), OnUp: func() { up <- struct{}{} }})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(c.Close)
			second := startServer(1)
			awaitAdvertised(t, c)

			if isWithdrawn {
				second.Close()
				testkit.Eventually(t, "the server withdraws the other one", func() bool { return len(c.nc.DiscoveredServers()) == 0 })
			}
			first.Close()
			if isWithdrawn {
				startServer(1)
			}

			testkit.Receive(t, "the connection to the other server", up)
			if got := c.nc.ConnectedAddr(); got != clients[1] {
				t.Errorf("connected to %s, want %s", got, clients[1])
			}
		})
	}
}

// A context ends the wait for a server that says nothing.
func TestDial_ContextEnds(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	cfg, ended := ConnConfig{URLs: silent(t), Logger: quiet(), dialTimeout: time.Hour}, make(chan error, 1)
	go func() {
		_, err := Dial(ctx, cfg)
		ended <- err
	}()

	if err := testkit.Receive(t, "the end of Dial", ended); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

// Tokens that a server would take for something else, or that were written by echo.
func TestToken_AsGiven(t *testing.T) {
	for _, token := range []string{hashLike, "secret\n", strings.Repeat("<", 4096), `"\é`} {
		s := start(t, ServerConfig{Listen: "127.0.0.1:0", Token: token})
		for _, cfg := range []ConnConfig{{URLs: s.URL(), Token: token, Logger: quiet()}, {Server: s, Logger: quiet()}} {
			c, err := Dial(t.Context(), cfg)
			if err != nil {
				t.Errorf("token %.20q: %v", token, err)
				continue
			}
			c.Close()
		}
		if _, err := Dial(t.Context(), ConnConfig{URLs: s.URL(), Token: "x", Logger: quiet()}); err == nil || !strings.Contains(err.Error(), "refused the token") {
			t.Errorf("token %.20q: another one: %v", token, err)
		}
	}
	if _, err := StartServer(ServerConfig{Token: "a\nb"}); err == nil {
		t.Error("a token of two lines was taken")
	}
}

// What users of NATS have is taken, and what is wrong with it is said.
func TestDial_Credentials(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := func(name, text string) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	const public, seed = "UDMLY6TTZR66T7QG3FHJNIVAQUBRQZW2YIEUATXEAZYUNO5HHY6WROVO", "SUALLFQKFC6GQBTLJF6SXOFDA27GDNF2S2HXDRHGN57YIB5FXN6GFKE2ZY"
	nkey := file("nkey", seed+"\n")
	other := file("other", "SUAOBDX37MQKTODLQMG57XIYGPDCQUSMEDGF4VYOPCT2ZLHU7SPV54JZ44")
	operator, err := os.ReadFile("testdata/operator.conf")
	if err != nil {
		t.Fatal(err)
	}
	ca, serverCert, serverKey, clientCert, clientKey := certificates(t, file)
	withTLS := fmt.Sprintf("tls { cert_file: %q, key_file: %q, ca_file: %q, verify: true }", serverCert, serverKey, ca)

	for _, c := range []struct {
		name, config, user, token, credentials string
		want                                   string // of the error
	}{
		{name: "token", config: "authorization { token: s3cr3t }", token: "s3cr3t\n"},
		{name: "token in the address", config: "authorization { token: s3cr3t }", user: "s3cr3t@"},
		{name: "no token", config: "authorization { token: s3cr3t }", want: "there is none"},
		{name: "user", config: "authorization { user: u, password: p }", user: "u:p@"},
		{name: "wrong password", config: "authorization { user: u, password: p }", user: "u:hush@", want: "refused the user and password"},
		{name: "nkey", config: "authorization { users: [ { nkey: " + public + " } ] }", credentials: nkey, token: "of the gateway"},
		{name: "another nkey", config: "authorization { users: [ { nkey: " + public + " } ] }", credentials: other, want: "refused the nkey in "},
		{name: "creds file", config: string(operator), credentials: "testdata/user.creds"},
		{name: "creds file elsewhere", config: "authorization { token: s3cr3t }", credentials: "testdata/user.creds", want: "refused the credentials in testdata/user.creds"},
		{name: "certificates", config: withTLS, credentials: ca + ", " + clientCert + "," + clientKey},
		{name: "no client certificate", config: withTLS, credentials: ca, want: "certificate required"},
		{name: "no authority", config: withTLS, credentials: clientCert + "," + clientKey, want: "is not trusted"},
		{name: "a key alone", config: withTLS, credentials: clientKey, want: "want one key and its certificate"},
		{name: "no such file", credentials: filepath.Join(dir, "away"), want: "no such file"},
		{name: "another file", credentials: file("notes", "hello"), want: "none that is known"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := testnats.Start(t, c.config)
			conn, err := Dial(t.Context(), ConnConfig{URLs: "nats://" + c.user + s.Addr().String(), Token: c.token, Credentials: c.credentials, Logger: quiet()})
			if err == nil {
				defer conn.Close()
				err = conn.Flush(t.Context())
			}
			if (err == nil) != (c.want == "") || err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hush")) {
				t.Errorf("%v, want %q", err, c.want)
			}
		})
	}
}

// certificates makes an authority, and what it signed for a server and for a client.
func certificates(t *testing.T, file func(name, text string) string) (ca, serverCert, serverKey, clientCert, clientKey string) {
	t.Helper()
	var authority *x509.Certificate
	var authorityKey *ecdsa.PrivateKey
	sign := func(name string) (cert, key string) {
		k, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		c := &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
			IsCA: authority == nil, BasicConstraintsValid: true, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		}
		if authority == nil {
			authority, authorityKey = c, k
		}
		der, err := x509.CreateCertificate(rand.Reader, c, authority, &k.PublicKey, authorityKey)
		if err != nil {
			t.Fatal(err)
		}
		private, err := x509.MarshalPKCS8PrivateKey(k)
		if err != nil {
			t.Fatal(err)
		}
		return file(name+".pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))),
			file(name+".key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	}
	ca, _ = sign("ca")
	serverCert, serverKey = sign("server")
	clientCert, clientKey = sign("client")
	if _, err := tls.LoadX509KeyPair(clientCert, clientKey); err != nil {
		t.Fatal(err)
	}
	return ca, serverCert, serverKey, clientCert, clientKey
}

// A subject that the server's permissions refuse is named.
func TestDial_Permissions(t *testing.T) {
	s := testnats.Start(t, `authorization { users: [ { user: u, password: p, permissions: { publish: "dg.a.>", subscribe: "dg.a.>" } } ] }`)
	refused := make(chan error, 1)
	c, err := Dial(t.Context(), ConnConfig{URLs: "nats://u:p@" + s.Addr().String(), Logger: quiet(), OnDenied: func(err error) { refused <- err }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	if _, err := c.Subscribe("dg.b.hub", func([]byte) {}); !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), `Subscription to "dg.b.hub"`) {
		t.Error(err)
	}
	if err := testkit.Receive(t, "the refusal", refused); !errors.Is(err, ErrDenied) {
		t.Error(err)
	}
	if _, err := c.Subscribe("dg.a.hub", func([]byte) {}); err != nil {
		t.Error(err)
	}
	if err := c.Publish("dg.b.hub", nil); err != nil {
		t.Error(err)
	}
	if err := testkit.Receive(t, "the refusal", refused); !errors.Is(err, ErrDenied) || !strings.Contains(err.Error(), `Publish to "dg.b.hub"`) {
		t.Error(err)
	}
}

// Who gives up because a subject was refused hears that, whichever of the two the connection tells first.
func TestMayPublish_RefusedMeanwhile(t *testing.T) {
	s := testnats.Start(t, `authorization { users: [ { user: u, password: p, permissions: { publish: "dg.a.>" } } ] }`)
	var giveUp atomic.Value
	c, err := Dial(t.Context(), ConnConfig{URLs: "nats://u:p@" + s.Addr().String(), Logger: quiet(), OnDenied: func(err error) { giveUp.Load().(context.CancelCauseFunc)(err) }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	for range 200 {
		ctx, cancel := context.WithCancelCause(t.Context())
		giveUp.Store(cancel)
		if err := c.MayPublish(ctx, "dg.b.hub"); !errors.Is(err, ErrDenied) {
			t.Fatal(err)
		}
		cancel(nil)
	}
}

// A server whose messages are too small for what is sent is refused by the name of the setting, at once.
func TestDial_MaxPayload(t *testing.T) {
	s := testnats.Start(t, "max_payload: 65536")
	if _, err := Dial(t.Context(), ConnConfig{URLs: s.ClientURL(), Logger: quiet()}); err == nil || !strings.Contains(err.Error(), "max_payload") {
		t.Error(err)
	}
}
