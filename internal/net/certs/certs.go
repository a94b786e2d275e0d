// Package certs reads the TLS certificates of a process from a directory, and creates such directories.
//
//	folder, err := certs.Issue("certs", certs.Request{Name: "hub", Hosts: []string{"h1.example"}})
//	set, err := certs.Open(folder, log)
//	listener = tls.NewListener(listener, set.Server())
//	conn, err := tls.Dial("tcp", "h1.example:4222", set.Client())
//
// A folder has the files of a Kubernetes TLS secret: ca.crt, tls.crt and tls.key. A client may have
// only ca.crt.
//
// # Guarantees
//
// A handshake uses the files as they were at most a second earlier. Only the authorities in ca.crt
// are trusted, not those of the system. The package starts no goroutine.
//
// # Failures
//
// If changed files cannot be used, for example because a copy is under way, a warning is logged and
// the previous contents stay in use.
package certs

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// The files of a folder.
const (
	AuthorityFile   = "ca.crt"
	CertificateFile = "tls.crt"
	KeyFile         = "tls.key"
)

const (
	reloadInterval        = time.Second
	expiryWarningInterval = 24 * time.Hour
)

// Set is the certificates in one folder. It is safe for concurrent use.
type Set struct {
	dir string
	log *slog.Logger

	mu          sync.Mutex
	contents    *contents
	readAt      time.Time
	warnedAt    time.Time // of the coming expiry
	lastFailure string    // of a reload, so that it is logged once
}

// contents is one version of a folder. It never changes.
type contents struct {
	files       [3]string // authorities, certificate, key
	authorities *x509.CertPool
	own         *tls.Certificate // nil if the folder has only authorities
	serverOnly  bool             // own does not allow client authentication
	validities  []Validity
}

// Open reads the folder dir. A nil log means slog.Default().
func Open(dir string, log *slog.Logger) (*Set, error) {
	c, err := readFolder(dir, nil)
	if err != nil {
		return nil, fmt.Errorf("TLS directory %s: %w", dir, err)
	}
	return &Set{dir: dir, log: cmp.Or(log, slog.Default()), contents: c, readAt: time.Now()}, nil
}

// readFolder parses the files in dir. It returns previous, which may be nil, if they are unchanged.
func readFolder(dir string, previous *contents) (*contents, error) {
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil, errors.Join(errors.New("want a directory with ca.crt, tls.crt and tls.key, as `distgear certs` makes it"), err)
	}

	c := &contents{authorities: x509.NewCertPool()}
	for i, name := range []string{AuthorityFile, CertificateFile, KeyFile} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		c.files[i] = strings.TrimPrefix(string(data), "\ufeff")
	}
	if previous != nil && previous.files == c.files {
		return previous, nil
	}

	authorities, certificate, key := c.files[0], c.files[1], c.files[2]
	switch {
	case authorities == "":
		return nil, errors.New("ca.crt is missing or empty: name the directory of one hub or client, as `distgear certs` prints it")
	case !c.authorities.AppendCertsFromPEM([]byte(authorities)):
		return nil, errors.New("ca.crt holds no certificate in PEM")
	case certificate == "" && key == "" && (previous == nil || previous.own == nil):
		c.validities = findValidities(nil, []byte(authorities))
		return c, nil
	case certificate == "" || key == "":
		return nil, errors.New("tls.crt or tls.key is missing or empty: want both")
	}

	pair, err := tls.X509KeyPair([]byte(certificate), []byte(key))
	if err == nil && pair.Leaf == nil { // GODEBUG of the user's program may leave it out
		pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0])
	}
	if err != nil {
		return nil, fmt.Errorf("tls.crt and tls.key: %w", err)
	}
	c.own, c.serverOnly = &pair, slices.ContainsFunc(pair.Certificate, excludesClients)
	c.validities = findValidities(c.own, []byte(authorities))
	return c, nil
}

// excludesClients reports whether a certificate of a chain lists its uses, and client authentication
// is not among them.
func excludesClients(der []byte) bool {
	c, err := x509.ParseCertificate(der)
	if err != nil || len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 {
		return false
	}
	return !slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth) && !slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// current returns the contents of the folder, which it reads again if that is due.
func (s *Set) current() *contents {
	s.mu.Lock()
	defer s.mu.Unlock()

	if time.Since(s.readAt) >= reloadInterval {
		s.readAt = time.Now()
		s.reloadLocked()
	}
	if own := s.contents.own; own != nil && time.Since(s.warnedAt) >= expiryWarningInterval {
		if v := s.contents.validities[0]; v.Due(time.Now()) {
			s.warnedAt = time.Now()
			s.log.Warn("the TLS certificate is at the end of its validity: renew it (distgear certs --renew)", "dir", s.dir, "until", v.NotAfter)
		}
	}
	return s.contents
}

func (s *Set) reloadLocked() {
	c, err := readFolder(s.dir, s.contents)
	if err != nil {
		if err.Error() != s.lastFailure {
			s.log.Warn("the TLS files cannot be used: the previous ones stay in use", "dir", s.dir, "err", err)
		}
		s.lastFailure = err.Error()
		return
	}

	if c != s.contents {
		s.log.Info("the TLS files were reloaded", "dir", s.dir)
	}
	s.contents, s.lastFailure = c, ""
}

// Dir returns the folder.
func (s *Set) Dir() string { return s.dir }

// Certificate returns the process's own certificate, or nil if the folder has none.
func (s *Set) Certificate() *x509.Certificate {
	if own := s.current().own; own != nil {
		return own.Leaf
	}
	return nil
}

// CheckServer returns an error if no client would accept the folder's certificate from a server.
func (s *Set) CheckServer() error {
	leaf := s.Certificate()
	switch {
	case leaf == nil:
		return fmt.Errorf("TLS directory %s has no tls.crt and tls.key, which a server needs: make them with `distgear certs --hub HOST`", s.dir)
	case len(leaf.DNSNames)+len(leaf.IPAddresses) == 0:
		return fmt.Errorf("TLS directory %s has a client's certificate, which names no host: make a server's with `distgear certs --hub HOST`", s.dir)
	case time.Now().After(leaf.NotAfter):
		return fmt.Errorf("the certificate in TLS directory %s expired at %s: renew it (distgear certs --renew)", s.dir, leaf.NotAfter.Format(time.RFC3339))
	}
	return nil
}

// Server returns the configuration of a listener. A client need not present a certificate; one that
// it presents is verified. The caller may set further fields, such as NextProtos, before first use.
func (s *Set) Server() *tls.Config {
	base := &tls.Config{
		MinVersion:             tls.VersionTLS12,
		ClientAuth:             tls.VerifyClientCertIfGiven,
		SessionTicketsDisabled: true, // a resumed session would outlive a change of the files
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.current().own, nil },
	}
	base.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		cfg := base.Clone()
		cfg.ClientCAs = s.current().authorities
		return cfg, nil
	}
	return base
}

// Client returns the configuration of a client. It trusts the authorities that the folder has now,
// so a long-lived client calls it for each connection.
//
// The client does not present a certificate that is only for servers, as a hub's may be. The server
// would end the handshake, and never see the client's token.
func (s *Set) Client() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		RootCAs:    s.current().authorities,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			if c := s.current(); c.own != nil && !c.serverOnly {
				return c.own, nil
			}
			return &tls.Certificate{}, nil
		},
	}
}

// ExplainAnonymous returns a sentence for a client that was refused for lack of a token, if Client
// withholds the folder's certificate. Otherwise it returns "".
func (s *Set) ExplainAnonymous() string {
	if s == nil || !s.current().serverOnly {
		return ""
	}
	return filepath.Join(s.dir, CertificateFile) + " was not presented, because it does not allow client authentication"
}

// Peer returns the configuration of both ends of connections between servers. Each end must present
// a server's certificate for one of hosts, so a client's certificate is refused.
func (s *Set) Peer(hosts []string) *tls.Config {
	cfg := s.Server()
	cfg.ClientAuth = tls.RequireAnyClientCert
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return cmp.Or(s.current().own, &tls.Certificate{}), nil // verifyPeer wants a server's certificate
	}

	// The standard verification cannot follow a change of ca.crt at the end that dials.
	cfg.InsecureSkipVerify = true
	cfg.VerifyConnection = func(state tls.ConnectionState) error { return s.verifyPeer(state.PeerCertificates, hosts) }
	return cfg
}

// CheckPeer returns an error if Peer would refuse the folder's own certificate for its hosts.
func (s *Set) CheckPeer(hosts []string) error {
	if err := s.CheckServer(); err != nil {
		return err
	}
	return checkHosts(s.Certificate(), hosts)
}

func (s *Set) verifyPeer(chain []*x509.Certificate, hosts []string) error {
	if err := s.verifyServer(chain); err != nil {
		return s.Explain(err)
	}
	return checkHosts(chain[0], hosts)
}

func checkHosts(leaf *x509.Certificate, hosts []string) error {
	if slices.ContainsFunc(hosts, func(host string) bool { return leaf.VerifyHostname(host) == nil }) {
		return nil
	}
	return fmt.Errorf("the certificate of %q is for the hosts %q, not for one of %q: make one with `distgear certs --hub HOST`", leaf.Subject.CommonName, hostsOf(leaf), hosts)
}

func hostsOf(leaf *x509.Certificate) []string {
	hosts := slices.Clone(leaf.DNSNames)
	for _, ip := range leaf.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

// verifyServer returns an error unless chain, which begins with its leaf, is valid now for a server.
func (s *Set) verifyServer(chain []*x509.Certificate) error {
	if len(chain) == 0 {
		return errors.New("no certificate was presented")
	}

	opts := x509.VerifyOptions{Roots: s.current().authorities, Intermediates: x509.NewCertPool()}
	for _, c := range chain[1:] {
		opts.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(opts)
	return err
}

// Explain adds the cause and the remedy to the error of a handshake. It returns other errors as
// they are.
func (s *Set) Explain(err error) error {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return fmt.Errorf("its certificate is from another authority than %s: use certificates from one `distgear certs` directory on both sides: %w", filepath.Join(s.dir, AuthorityFile), err)
	}
	if e, ok := errors.AsType[x509.HostnameError](err); ok {
		return fmt.Errorf("its certificate is for the hosts %q, not for %s: use one of them in the address, or add the host with `distgear certs --hub`: %w", hostsOf(e.Certificate), e.Host, err)
	}

	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	own := filepath.Join(s.dir, CertificateFile)
	switch text := fmt.Sprint(err); { // package tls does not export the alerts that it receives
	case isInvalid && invalid.Reason == x509.Expired:
		return fmt.Errorf("its certificate has expired, or a clock is wrong: renew it (distgear certs --renew): %w", err)
	case isInvalid && invalid.Reason == x509.IncompatibleUsage:
		return fmt.Errorf("its certificate is not a hub's: make one with `distgear certs --hub HOST`: %w", err)
	case strings.Contains(text, "tls: expired certificate"):
		return fmt.Errorf("%s has expired, or a clock is wrong: renew it (distgear certs --renew): %w", own, err)
	case strings.Contains(text, "tls: unknown certificate authority"):
		return fmt.Errorf("%s is from another authority than the server's ca.crt: use certificates from one `distgear certs` directory on both sides: %w", own, err)
	case strings.Contains(text, "tls: bad certificate"):
		return fmt.Errorf("the server refuses %s, and logs why: does it allow client authentication? %w", own, err)
	}
	return err
}
