package certs

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// AuthorityFolder is the folder of the authority among those that Issue makes.
const AuthorityFolder = "ca"

const (
	authorityKeyFile  = "ca.key"
	defaultValidity   = 365 * 24 * time.Hour
	authorityValidity = 10 * defaultValidity
	clockTolerance    = time.Hour // a certificate is valid from this long before it is issued
)

// Request describes a certificate.
type Request struct {
	Name     string        // the common name, and the name of the folder
	Hosts    []string      // names and IP addresses of a server; none: the certificate is a client's
	Validity time.Duration // from now, and at most as long as the authority's; zero: 365 days
}

// Check returns all faults of the request.
func (r Request) Check() error {
	var faults []error
	if !regexp.MustCompile(`^[\pL\d][\pL\d._@-]{0,63}$`).MatchString(r.Name) || strings.EqualFold(r.Name, AuthorityFolder) {
		faults = append(faults, fmt.Errorf("name %q: want up to 64 letters, digits and . _ @ -, and not %q", r.Name, AuthorityFolder))
	}

	hostName := regexp.MustCompile(`^(\*\.)?[\w-]+(\.[\w-]+)*$`)
	for _, host := range r.Hosts {
		if net.ParseIP(host).IsUnspecified() || net.ParseIP(host) == nil && !hostName.MatchString(host) {
			faults = append(faults, fmt.Errorf("host %q: want the name or IP address that others connect to, without scheme and port", host))
		}
	}
	return errors.Join(faults...)
}

// Issue writes the folder root/r.Name and returns its path. The authority in root/ca signs the
// certificate; Issue creates the authority if root has no certificates yet, and never replaces it.
//
// If the folder exists, its certificate is renewed: it keeps its key and its hosts, and gains
// r.Hosts.
func Issue(root string, r Request) (string, error) {
	if err := r.Check(); err != nil {
		return "", err
	}
	authority, err := openAuthority(root)
	if err != nil {
		return "", err
	}

	dir := filepath.Join(root, r.Name)
	key, hosts, err := prepareFolder(dir)
	if err != nil {
		return "", fmt.Errorf("%s: %w", dir, err)
	}

	template := newTemplate(r.Name, min(cmp.Or(r.Validity, defaultValidity), time.Until(authority.Leaf.NotAfter)))
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	if hosts = append(hosts, r.Hosts...); len(hosts) > 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	slices.Sort(hosts)
	for _, host := range slices.Compact(hosts) {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, authority.Leaf, key.Public(), authority.PrivateKey)
	if err != nil {
		return "", err
	}

	if err := writePEM(filepath.Join(dir, AuthorityFile), "CERTIFICATE", 0o644, authority.Certificate...); err != nil {
		return "", err
	}
	return dir, writePEM(filepath.Join(dir, CertificateFile), "CERTIFICATE", 0o644, der)
}

// Issued returns the names of the folders in root that hold a certificate.
func Issued(root string) []string {
	files, _ := fs.Glob(os.DirFS(root), "*/"+CertificateFile) // the pattern is valid
	for i, file := range files {
		files[i] = filepath.Dir(file)
	}
	return files
}

// prepareFolder returns the key and hosts of the certificate in dir. Without one it writes a new key.
func prepareFolder(dir string) (crypto.Signer, []string, error) {
	if _, err := os.Stat(filepath.Join(dir, CertificateFile)); err == nil {
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, CertificateFile), filepath.Join(dir, KeyFile))
		if err != nil {
			return nil, nil, fmt.Errorf("cannot be renewed; remove its directory to get a new key: %w", err)
		}
		return pair.PrivateKey.(crypto.Signer), hostsOf(pair.Leaf), nil
	}

	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, nil, err
	}
	key, err := writeNewKey(filepath.Join(dir, KeyFile))
	return key, nil, err
}

// openAuthority reads the authority of root, after creating it if there is none.
func openAuthority(root string) (*tls.Certificate, error) {
	dir := filepath.Join(root, AuthorityFolder)
	if _, err := os.Lstat(dir); errors.Is(err, fs.ErrNotExist) {
		if len(Issued(root)) > 0 {
			return nil, fmt.Errorf("%s has certificates, but their authority %s is missing: put it back, or use a new directory", root, dir)
		}
		if err := createAuthority(dir); err != nil {
			return nil, err
		}
	}

	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, AuthorityFile), filepath.Join(dir, authorityKeyFile))
	if err != nil {
		return nil, fmt.Errorf("the authority in %s cannot be used, and is never replaced: restore it, or use a new directory: %w", dir, err)
	}
	if time.Now().After(pair.Leaf.NotAfter) {
		return nil, fmt.Errorf("the authority in %s has expired: use a new directory", dir)
	}
	return &pair, nil
}

func createAuthority(dir string) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil { // fails if another process is creating it
		return err
	}
	key, err := writeNewKey(filepath.Join(dir, authorityKeyFile))
	if err != nil {
		return err
	}

	template := newTemplate("DistGear authority "+rand.Text()[:8], authorityValidity)
	template.IsCA, template.MaxPathLenZero, template.KeyUsage = true, true, x509.KeyUsageCertSign
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	return writePEM(filepath.Join(dir, AuthorityFile), "CERTIFICATE", 0o644, der)
}

func newTemplate(name string, validity time.Duration) *x509.Certificate {
	return &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotBefore:             time.Now().Add(-clockTolerance),
		NotAfter:              time.Now().Add(validity),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		BasicConstraintsValid: true,
	}
}

// writeNewKey makes a P-256 key. Browsers do not accept Ed25519.
func writeNewKey(path string) (crypto.Signer, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return key, writePEM(path, "PRIVATE KEY", 0o600, der)
}

// writePEM replaces a file in one step, because a running process may be reading it.
func writePEM(path, kind string, mode fs.FileMode, blocks ...[]byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return err
	}

	for _, der := range blocks {
		err = errors.Join(err, pem.Encode(f, &pem.Block{Type: kind, Bytes: der}))
	}
	if err = errors.Join(err, f.Chmod(mode), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
