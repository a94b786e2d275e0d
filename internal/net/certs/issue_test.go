package certs

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

func TestRenewalKeepsAuthorityKeyAndHosts(t *testing.T) {
	root := t.TempDir()
	old := issueSet(t, root, "hub", time.Hour, "h1", "::1").contents
	renewed := issueSet(t, root, "hub", 0, "h2", "h1").contents

	if old.files[0] != renewed.files[0] || old.files[2] != renewed.files[2] {
		t.Error("the authority or the key has changed")
	}
	if leaf := renewed.own.Leaf; !slices.Equal(hostsOf(leaf), []string{"h1", "h2", "::1"}) || !leaf.NotAfter.After(old.own.Leaf.NotAfter) {
		t.Errorf("hosts %v until %v", hostsOf(leaf), leaf.NotAfter)
	}
}

func TestAuthorityIsNeverReplaced(t *testing.T) {
	root := t.TempDir()
	issueSet(t, root, "a", 0)

	must(t, os.Remove(filepath.Join(root, AuthorityFolder, authorityKeyFile)))
	_, err := Issue(root, Request{Name: "b"})
	wantError(t, err, "never replaced")

	must(t, os.RemoveAll(filepath.Join(root, AuthorityFolder)))
	_, err = Issue(root, Request{Name: "b"})
	wantError(t, err, "put it back")
}

func TestInvalidRequests(t *testing.T) {
	for _, name := range []string{"", "CA", "..", "a/b", "a b"} {
		wantError(t, Request{Name: name}.Check(), "name")
	}
	for _, host := range []string{"", "h:4222", "nats://h", "0.0.0.0"} {
		wantError(t, Request{Name: "a", Hosts: []string{host}}.Check(), "host")
	}
}
