package certs

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestValidity_DueAndUrgent(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	for _, c := range []struct {
		lifetime, left time.Duration
		due, urgent    bool
	}{
		{365 * day, 31 * day, false, false},
		{365 * day, 29 * day, true, false},
		{365 * day, 7 * day, true, true},
		{365 * day, -day, true, true},
		{3650 * day, 100 * day, false, false},
		{time.Hour, 20 * time.Minute, false, false}, // when a tool renews it
		{time.Hour, 5 * time.Minute, true, false},
		{time.Hour, time.Minute, true, true},
	} {
		v := Validity{NotBefore: now.Add(c.left - c.lifetime), NotAfter: now.Add(c.left)}
		if v.Due(now) != c.due || v.Urgent(now) != c.urgent {
			t.Errorf("with %v left of %v: due is %t, urgent is %t", c.left, c.lifetime, v.Due(now), v.Urgent(now))
		}
	}
}

// While the authority changes, ca.crt lists both. The one that has signed the certificate counts.
func TestValidities_WhileTheAuthorityChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := issueSet(t, t.TempDir(), "hub", 0, "h")
		ofOld := old.Validities()
		<-time.After(time.Hour)
		fresh := issueSet(t, t.TempDir(), "hub", 0, "h")
		ofFresh := fresh.Validities()

		both := old.current().files[0] + fresh.current().files[0]
		must(t, os.WriteFile(filepath.Join(old.dir, AuthorityFile), []byte(both), 0o600))
		<-time.After(reloadInterval)
		if got := old.Validities(); len(got) != 2 || got[0].Authority || !got[1].Authority || got[1] != ofOld[1] {
			t.Errorf("with the old certificate: %v, want %v", got, ofOld)
		}

		copyFiles(t, fresh, old, CertificateFile, KeyFile)
		<-time.After(reloadInterval)
		if got := old.Validities(); got[0] != ofFresh[0] || got[1] != ofFresh[1] {
			t.Errorf("with the new certificate: %v, want %v", got, ofFresh)
		}

		trust := t.TempDir()
		must(t, os.WriteFile(filepath.Join(trust, AuthorityFile), []byte(both), 0o600))
		set, err := Open(trust, nil)
		must(t, err)
		if got := set.Validities(); len(got) != 1 || got[0] != ofFresh[1] {
			t.Errorf("without a certificate: %v, want %v", got, ofFresh[1])
		}
	})
}
