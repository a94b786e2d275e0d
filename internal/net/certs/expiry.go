package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"
)

// A Validity is the time in which a certificate can be used.
type Validity struct {
	Authority bool      `json:"authority,omitempty"` // it is an authority's certificate, not the process's own
	NotBefore time.Time `json:"not_before"`
	NotAfter  time.Time `json:"not_after"`
}

// maxNotice is the longest time before its end at which a certificate is due.
const maxNotice = 30 * 24 * time.Hour

// notice returns how long before its end the certificate is due for renewal. That is a share of its
// lifetime, because a fixed time would make a short-lived certificate due at all times. Tools that renew
// certificates do so well before the last tenth: cert-manager, for example, after two thirds.
func (v Validity) notice() time.Duration { return min(v.NotAfter.Sub(v.NotBefore)/10, maxNotice) }

// Due reports whether the certificate should have been renewed by now.
func (v Validity) Due(now time.Time) bool { return v.NotAfter.Sub(now) < v.notice() }

// Urgent reports whether three quarters of the time since the certificate became due have passed.
func (v Validity) Urgent(now time.Time) bool { return v.NotAfter.Sub(now) < v.notice()/4 }

// Describe says when the certificate ends, and how to replace it.
func (v Validity) Describe(now time.Time) (text, remedy string) {
	verb := "expires"
	if now.After(v.NotAfter) {
		verb = "expired"
	}
	end := v.NotAfter.UTC().Format(time.RFC3339)

	if v.Authority {
		return fmt.Sprintf("the certificate of its TLS authority %s at %s, and new connections then fail", verb, end),
			"change to a new authority, as docs/reference/rights.md describes; no restart is needed"
	}
	return fmt.Sprintf("its TLS certificate %s at %s, and new connections then fail", verb, end),
		"renew it (`distgear certs DIR --renew`), and copy the renewed directory to the machine; no restart is needed"
}

// Validities returns the validity of the folder's own certificate, if it has one, and then that of its authority.
func (s *Set) Validities() []Validity { return slices.Clone(s.current().validities) }

// findValidities implements Validities. own may be nil.
func findValidities(own *tls.Certificate, authoritiesPEM []byte) (all []Validity) {
	var chain []*x509.Certificate
	if own != nil {
		for _, der := range own.Certificate {
			chain = appendParsed(chain, der)
		}
	}
	var roots []*x509.Certificate
	for block, rest := pem.Decode(authoritiesPEM); block != nil; block, rest = pem.Decode(rest) {
		roots = appendParsed(roots, block.Bytes)
	}

	// ca.crt may list several authorities, as it does while the authority changes. Those that have not signed
	// the folder's certificate may end without harm. Without such a certificate, the newest is the best guess.
	var authorities []*x509.Certificate
	if len(chain) > 0 {
		all = append(all, Validity{NotBefore: chain[0].NotBefore, NotAfter: chain[0].NotAfter})
		authorities = slices.Clone(chain[1:])

		isUnrelated := func(root *x509.Certificate) bool { return chain[len(chain)-1].CheckSignatureFrom(root) != nil }
		if signers := slices.DeleteFunc(slices.Clone(roots), isUnrelated); len(signers) > 0 {
			roots = signers
		}
	}

	byEnd := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	if len(roots) > 0 {
		authorities = append(authorities, slices.MaxFunc(roots, byEnd))
	}
	if len(authorities) > 0 {
		first := slices.MinFunc(authorities, byEnd)
		all = append(all, Validity{Authority: true, NotBefore: first.NotBefore, NotAfter: first.NotAfter})
	}
	return all
}

// appendParsed skips what is no certificate, as x509.CertPool does.
func appendParsed(list []*x509.Certificate, der []byte) []*x509.Certificate {
	if c, err := x509.ParseCertificate(der); err == nil {
		list = append(list, c)
	}
	return list
}
