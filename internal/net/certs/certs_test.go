package certs

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantError checks that err contains text, or is nil if text is empty.
func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func issueSet(t *testing.T, root, name string, validity time.Duration, hosts ...string) *Set {
	t.Helper()
	dir, err := Issue(root, Request{Name: name, Hosts: hosts, Validity: validity})
	must(t, err)
	s, err := Open(dir, slog.New(slog.DiscardHandler))
	must(t, err)
	return s
}

// copyFiles copies files between folders, and makes the reload due.
func copyFiles(t *testing.T, from, to *Set, names ...string) {
	t.Helper()
	for _, name := range names {
		data, err := os.ReadFile(filepath.Join(from.dir, name))
		must(t, err)
		must(t, os.WriteFile(filepath.Join(to.dir, name), data, 0o600))
	}
	to.readAt = time.Time{}
}

// handshake returns the errors of a client and a server on loopback.
func handshake(t *testing.T, client, server *tls.Config) (clientErr, serverErr error) {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()

	served := make(chan error)
	go func() {
		conn, err := l.Accept()
		if err == nil {
			_, err = tls.Server(conn, server).Write([]byte{1})
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
		served <- err
	}()

	conn, err := (&tls.Dialer{Config: client}).DialContext(t.Context(), "tcp", l.Addr().String())
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
		conn.Close()
	}
	return err, <-served
}

func TestErrorsNameTheCause(t *testing.T) {
	root, other := t.TempDir(), t.TempDir()
	hub, node := issueSet(t, root, "hub", 0, "127.0.0.1"), issueSet(t, root, "node", 0)
	stranger := issueSet(t, other, "stranger", 0)
	copyFiles(t, hub, stranger, AuthorityFile)
	anonymous, err := Open(filepath.Join(root, AuthorityFolder), nil)
	must(t, err)

	for _, c := range []struct {
		client, server *Set
		want           string
	}{
		{node, hub, ""},
		{anonymous, hub, ""},
		{node, issueSet(t, other, "hub", 0, "127.0.0.1"), "its certificate is from another authority"},
		{node, issueSet(t, root, "far", 0, "far.example"), `for the hosts ["far.example"], not for 127.0.0.1`},
		{node, issueSet(t, root, "old-hub", -time.Minute, "127.0.0.1"), "its certificate has expired"},
		{issueSet(t, root, "old-node", -time.Minute), hub, "tls.crt has expired"},
		{stranger, hub, "tls.crt is from another authority"},
	} {
		err, _ := handshake(t, c.client.Client(), c.server.Server())
		wantError(t, c.client.Explain(err), c.want)
	}
}

func TestPeersMustBeServers(t *testing.T) {
	root, hosts := t.TempDir(), []string{"h1", "h2"}
	hub := issueSet(t, root, "h1", 0, "h1")
	stranger := issueSet(t, t.TempDir(), "h2", 0, "h2")
	copyFiles(t, hub, stranger, AuthorityFile)

	for want, peer := range map[string]*Set{
		"":                  issueSet(t, root, "h2", 0, "h2"),
		"not a hub's":       issueSet(t, root, "node", 0),
		"not for one of":    issueSet(t, root, "web", 0, "web"),
		"another authority": stranger,
	} {
		_, err := handshake(t, peer.Peer(hosts), hub.Peer(hosts))
		wantError(t, err, want)
		err, _ = handshake(t, hub.Peer(hosts), peer.Peer(hosts))
		wantError(t, err, want)
	}
}

// A hub's certificate from another authority may allow only server authentication. Its folder then
// serves for commands such as `distgear ready`, and for routes.
func TestCertificateForServersOnly(t *testing.T) {
	root, hosts := t.TempDir(), []string{"127.0.0.1"}
	authority, err := openAuthority(root)
	must(t, err)

	for _, c := range []struct {
		uses      []x509.ExtKeyUsage
		presented bool
	}{
		{[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, false},
		{[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}, true},
		{[]x509.ExtKeyUsage{x509.ExtKeyUsageAny}, true},
		{nil, true},
	} {
		issued := issueSet(t, root, "hub", 0, hosts...)
		template := newTemplate("hub", time.Hour)
		template.ExtKeyUsage, template.IPAddresses = c.uses, issued.Certificate().IPAddresses
		der, err := x509.CreateCertificate(rand.Reader, template, authority.Leaf, issued.Certificate().PublicKey, authority.PrivateKey)
		must(t, err)
		must(t, writePEM(filepath.Join(issued.dir, CertificateFile), "CERTIFICATE", 0o644, der))
		hub, err := Open(issued.dir, issued.log)
		must(t, err)

		server, presented := hub.Server(), false
		server.VerifyConnection = func(state tls.ConnectionState) error {
			presented = len(state.PeerCertificates) > 0
			return nil
		}
		must(t, errors.Join(handshake(t, hub.Client(), server)))
		if explained := hub.ExplainAnonymous() != ""; presented != c.presented || explained == presented {
			t.Errorf("uses %v: presented %t, explained %t", c.uses, presented, explained)
		}
		must(t, errors.Join(handshake(t, hub.Peer(hosts), hub.Peer(hosts))))
	}
}

func TestFilesAreReloaded(t *testing.T) {
	before, after := t.TempDir(), t.TempDir()
	hub, node := issueSet(t, before, "hub", 0, "127.0.0.1"), issueSet(t, before, "node", 0)
	nextHub, nextNode := issueSet(t, after, "hub", 0, "127.0.0.1"), issueSet(t, after, "node", 0)
	server := hub.Server()

	copyFiles(t, nextHub, hub, CertificateFile) // half a copy changes nothing
	must(t, errors.Join(handshake(t, node.Client(), server)))

	copyFiles(t, nextHub, hub, KeyFile, AuthorityFile)
	wantError(t, errors.Join(handshake(t, node.Client(), server)), "unknown authority")

	copyFiles(t, nextNode, node, CertificateFile, KeyFile, AuthorityFile)
	must(t, errors.Join(handshake(t, node.Client(), server)))
}

func TestUnusableFolders(t *testing.T) {
	root := t.TempDir()
	node := issueSet(t, root, "node", 0)
	wantError(t, node.CheckServer(), "a client's certificate")
	wantError(t, issueSet(t, root, "old", -time.Minute, "h").CheckServer(), "expired at")
	must(t, os.Remove(filepath.Join(node.dir, KeyFile)))

	for dir, want := range map[string]string{
		root:                                   "ca.crt is missing",
		node.dir:                               "want both",
		filepath.Join(node.dir, AuthorityFile): "want a directory",
	} {
		_, err := Open(dir, nil)
		wantError(t, err, want)
	}
}
