package membership

import (
	"context"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/net/certs"
)

// A node tells the hub of a certificate that is due for renewal. The hub cannot find that out from
// handshakes: a connection outlasts the certificate with which it began, also after a renewal.

const certificateCheckInterval = 5 * time.Second

// dueCertificates holds the watched certificates that are due for renewal. The zero value is empty.
type dueCertificates struct {
	mu    sync.Mutex // a leaf lock; never held while files are read, since beats take it
	bySet map[*certs.Set][]certs.Validity
}

func (d *dueCertificates) store(set *certs.Set, due []certs.Validity) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if len(due) == 0 {
		delete(d.bySet, set)
		return
	}
	if d.bySet == nil {
		d.bySet = make(map[*certs.Set][]certs.Validity)
	}
	d.bySet[set] = due
}

// first returns the certificate that ends first, or nil if none is due.
func (d *dueCertificates) first() (first *certs.Validity) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, due := range d.bySet {
		for _, v := range due {
			if first == nil || v.NotAfter.Before(first.NotAfter) {
				first = &v
			}
		}
	}
	return first
}

// WatchCertificates makes the beats report a certificate of set that is due for renewal. It returns when ctx
// or the session ends. The session watches the certificates of its own connection by itself.
func (s *Session) WatchCertificates(ctx context.Context, set *certs.Set) {
	defer s.certificates.store(set, nil)
	tick := time.NewTicker(certificateCheckInterval)
	defer tick.Stop()

	for {
		var due []certs.Validity
		for _, v := range set.Validities() {
			if v.Due(time.Now()) {
				due = append(due, v)
			}
		}
		s.certificates.store(set, due)

		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		case <-s.ctx.Done():
			return
		}
	}
}
