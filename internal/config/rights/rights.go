// Package rights reads the file that says who may do what in a cluster.
//
//	anna:
//	  may: operate
//	  token: sha256:9f86d0…
//	workers:
//	  may: join
//	  certificate: worker-*
//
// A Table finds the Identity of a token or of a verified certificate. A File keeps a Table current.
// The order of the entries has no meaning.
package rights

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"slices"
	"strings"
)

// A Right is a set of permissions.
type Right uint16

// The rights. In a file, operate includes look and raise, upload includes join, and hub includes all.
// Look includes Observe, and that includes Metrics: May knows this, so that the set of an identity has only the widest.
const (
	Look    Right = 1 << iota // read at a gateway
	Raise                     // raise events at a gateway
	Operate                   // every other change at a gateway
	Join                      // be a node
	Hub                       // be a hub
	Upload                    // have standing workers run a program
	Observe                   // read at a gateway, but no user's value
	Metrics                   // read a gateway's metrics
	Backup                    // read all that the hubs store, for a backup

	All = Look | Raise | Operate | Join | Hub | Upload
)

func rightNames() []string {
	return []string{"look", "raise", "operate", "join", "hub", "upload", "observe", "metrics", "backup"}
}

// Names returns the words that a file has for the rights in the set.
func (r Right) Names() []string {
	names := []string{}
	for i, name := range rightNames() {
		if r&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// An Identity is a client that has proved who it is.
type Identity struct {
	Name   string // of the entry or, for a certificate, of the certificate
	Rights Right
	Nodes  []string // patterns of the node names that it may have; none means only Name
	Limits Limits
}

// Limits bound what an identity may cost each gateway. Zero means the gateway's default.
type Limits struct {
	Rate     int64 // requests per second
	Requests int64 // under way at once
	Streams  int64 // open at once
	Hourly   int64 // bytes of request bodies per hour
}

// May reports whether the identity has all the given rights.
func (id Identity) May(r Right) bool {
	has := id.Rights
	if has&(Look|Observe) != 0 {
		has |= Observe | Metrics
	}
	return has&r == r
}

// MayBe reports whether the identity may join as the node with this name.
func (id Identity) MayBe(node string) bool {
	switch {
	case id.May(Hub):
		return true
	case !id.May(Join):
		return false
	case len(id.Nodes) == 0:
		return node == id.Name
	}
	return slices.ContainsFunc(id.Nodes, func(pattern string) bool { return matches(pattern, node) })
}

// matches reports whether name is pattern, in which one * stands for any text.
func matches(pattern, name string) bool {
	prefix, suffix, open := strings.Cut(pattern, "*")
	if !open {
		return name == pattern
	}
	rest, ok := strings.CutPrefix(name, prefix)
	return ok && strings.HasSuffix(rest, suffix)
}

// A Table is the contents of a file. It never changes. A nil Table knows nobody.
type Table struct {
	tokens       map[[sha256.Size]byte]Identity // by hash, so the time of a lookup reveals no token
	certificates map[string]Identity            // by name or pattern, in lower case
	patterns     []string                       // the keys of certificates that have a *, longest first
	version      [sha256.Size]byte
}

// Version returns a hash of the file that the table was read from.
func (t *Table) Version() []byte { return t.version[:] }

const hashPrefix = "sha256:"

// Hash returns the form in which a file can name a token without revealing it.
func Hash(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hashPrefix + hex.EncodeToString(sum[:])
}

// ByToken returns the identity that has a token.
func (t *Table) ByToken(token string) (id Identity, ok bool) {
	if token = strings.TrimSpace(token); t != nil && token != "" {
		id, ok = t.tokens[sha256.Sum256([]byte(token))]
	}
	return id, ok
}

// ByCertificate returns the identity of a certificate, which the caller has verified. The entry
// with its exact name counts, or else the longest pattern that matches.
func (t *Table) ByCertificate(c *x509.Certificate) (Identity, bool) {
	name := CertificateName(c)
	if t == nil || name == "" {
		return Identity{}, false
	}

	lower := strings.ToLower(name)
	id, ok := t.certificates[lower]
	for i := 0; !ok && i < len(t.patterns); i++ {
		id, ok = t.certificates[t.patterns[i]], matches(t.patterns[i], lower)
	}
	if !ok {
		return Identity{}, false
	}
	id.Name = name
	return id, true
}

// CertificateName returns the common name of a certificate, or else its first DNS name or URI.
func CertificateName(c *x509.Certificate) string {
	switch {
	case c == nil:
		return ""
	case c.Subject.CommonName != "":
		return c.Subject.CommonName
	case len(c.DNSNames) > 0:
		return c.DNSNames[0]
	case len(c.URIs) > 0:
		return c.URIs[0].String()
	}
	return ""
}
