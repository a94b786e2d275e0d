package broker

import (
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/distgear/distgear/internal/net/address"
)

// identity is what a client presents to a server.
type identity struct {
	options     []nats.Option
	description string // for error messages; empty if there is no JWT, nkey or token

	hasCertificates bool // among the Credentials
}

// loadIdentity reads the token and the credential files. The kind of each file is detected from
// its content, so that one setting is enough. A file holds a user's JWT with its seed (a creds
// file), the seed of an nkey, a private key, that key's certificate, or the certificates of trusted
// authorities.
func loadIdentity(cfg *ConnConfig) (*identity, error) {
	token, err := address.Token(cfg.Token)
	if err != nil {
		return nil, err
	}

	id := &identity{}
	var keys, certificates []string
	for name := range strings.SplitSeq(cfg.Credentials, ",") {
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, fmt.Errorf("credentials: %w", err)
		}

		text, known := string(data), false
		switch {
		case strings.Contains(text, "BEGIN NATS USER JWT"):
			id.options, id.description, known = append(id.options, nats.UserCredentials(name)), "the credentials in "+name, true
		case strings.Contains(text, "NKEY SEED") || strings.HasPrefix(strings.TrimSpace(text), "SU"):
			o, err := nats.NkeyOptionFromSeed(name)
			if err != nil {
				return nil, fmt.Errorf("credentials: %s holds no seed of a user's nkey: %w", name, err)
			}
			id.options, id.description, known = append(id.options, o), "the nkey in "+name, true
		}

		for block, rest := pem.Decode(data); block != nil && !known; block, rest = pem.Decode(rest) {
			if strings.HasSuffix(block.Type, "PRIVATE KEY") {
				keys = append(keys, name)
			}
		}
		if strings.Contains(text, "BEGIN CERTIFICATE") {
			certificates, known = append(certificates, name), true
		}
		if !known && (len(keys) == 0 || keys[len(keys)-1] != name) {
			return nil, fmt.Errorf("credentials: %s is none that is known: want a creds file, the seed of an nkey, or certificates and a private key as PEM", name)
		}
	}

	id.hasCertificates = len(certificates) > 0
	if err := id.addTLSOptions(keys, certificates); err != nil {
		return nil, err
	}
	if token != "" && id.description == "" { // a server that gets a JWT or an nkey must not learn the token
		id.options, id.description = append(id.options, nats.Token(token)), "the token"
	}
	return id, nil
}

// addTLSOptions uses the certificate that matches the key as the client certificate, and the other
// certificates as trusted authorities.
func (id *identity) addTLSOptions(keys, certificates []string) error {
	var trusted []string
	pairs := 0
	for _, cert := range certificates {
		hasKey := false
		for _, key := range keys {
			if _, err := tls.LoadX509KeyPair(cert, key); err == nil {
				id.options = append(id.options, nats.ClientCert(cert, key))
				hasKey = true
				pairs++
			}
		}
		if !hasKey {
			trusted = append(trusted, cert)
		}
	}

	if len(trusted) > 0 {
		id.options = append(id.options, nats.RootCAs(trusted...))
	}
	if pairs != len(keys) || pairs > 1 {
		return fmt.Errorf("credentials: of the private keys %s %d belong to one of the certificates %s: want one key and its certificate",
			strings.Join(keys, ", "), pairs, strings.Join(certificates, ", "))
	}
	return nil
}

// explainRefusal returns an error that says why a server did not admit this client, and which
// setting to change.
func (id *identity) explainRefusal(urls string, err error) error {
	user := strings.Contains(urls, "@")
	switch {
	case !isRefusalOfIdentity(err):
		if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
			return fmt.Errorf("the certificate of NATS at %s is not trusted: the hub uses TLS, so set TLS (DISTGEAR_TLS) here too; for a NATS of others add that of its authority to Credentials (DISTGEAR_CREDENTIALS): %w", urls, err)
		}
		return fmt.Errorf("connect to NATS at %s: %w", urls, err)
	case user:
		return fmt.Errorf("NATS at %s refused the user and password in the address: %w", urls, err)
	case id.description == "the token":
		return fmt.Errorf("NATS at %s refused the token: set Token (DISTGEAR_TOKEN) to the hub's", urls)
	case id.description == "":
		return fmt.Errorf("NATS at %s refused the token, since there is none: set Token (DISTGEAR_TOKEN) to the hub's; for a NATS of others Credentials (DISTGEAR_CREDENTIALS), or nats://user:password@host", urls)
	}
	return fmt.Errorf("NATS at %s refused %s: %w", urls, id.description, err)
}

// ErrNotAdmitted matches the error of Dial if no server admits the client, and the last has refused its identity.
var ErrNotAdmitted = errors.New("the server does not admit this client")

// A notAdmittedError is an ErrNotAdmitted with the text of its cause.
type notAdmittedError struct{ error }

func (e notAdmittedError) Unwrap() []error { return []error{e.error, ErrNotAdmitted} }

// isRefusalOfIdentity reports whether a server has refused a token, a user or the name in a certificate.
func isRefusalOfIdentity(err error) bool {
	return errors.Is(err, nats.ErrAuthorization) || errors.Is(err, nats.ErrAuthExpired) ||
		errors.Is(err, nats.ErrAuthRevoked) || errors.Is(err, nats.ErrAccountAuthExpired)
}

// isTransient reports whether another attempt to connect may succeed after err.
func isTransient(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return false // a TLS alert, such as for a missing certificate
	}
	if errors.Is(err, nats.ErrNoServers) || errors.Is(err, nats.ErrTimeout) {
		return true
	}
	_, ok := errors.AsType[net.Error](err)
	return ok
}

// explainRefusal extends identity.explainRefusal by the causes that TLS and a rights file add.
func explainRefusal(c *Conn, cfg *ConnConfig, id *identity, err error) error {
	urls, set := address.Redact(cfg.URLs), c.dialer.certs
	if !errors.Is(err, nats.ErrAuthorization) || !cfg.mayMeetPolicy() {
		if set != nil {
			err = set.Explain(err)
		}
		return id.explainRefusal(urls, err)
	}

	needs, otherName := "the right hub", ""
	if cfg.Right != "" {
		needs = "the right " + cfg.Right
	} else if cfg.Claim != "" {
		needs = fmt.Sprintf("the right to join as %q", cfg.Claim)
		otherName = "set Name (DISTGEAR_NAME) to a name that it may use, "
	}
	if set != nil && set.Certificate() != nil && cfg.Token == "" {
		return fmt.Errorf("the hub at %s refused the certificate of %q, and logs why: %sgive it %s in the hub's rights file, or set Token (DISTGEAR_TOKEN) to the hub's",
			urls, set.Certificate().Subject.CommonName, otherName, needs)
	}
	return fmt.Errorf("%w; if the hub has a rights file, the token needs %s", id.explainRefusal(urls, err), needs)
}

// mayMeetPolicy reports whether the client signs in as the Policy of a hub expects it.
func (cfg *ConnConfig) mayMeetPolicy() bool {
	return cfg.Credentials == "" && !strings.Contains(cfg.URLs, "@") && (cfg.Token != "" || cfg.TLS != "")
}
