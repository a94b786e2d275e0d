//go:build linux

package main

import (
	"strings"
	"testing"
)

// checkUnitOfBackup runs the command of distgear-backup.service at the site's hubs, and verifies what it has written.
func (s *site) checkUnitOfBackup(t *testing.T) {
	unit, env := readPairs(t, "systemd/distgear-backup.service", "="), readPairs(t, "systemd/backup.env", "=")
	if !strings.HasPrefix(env["DESTINATION"], "/var/lib/"+unit["StateDirectory"]+"/") {
		t.Errorf("the backup can write only to its StateDirectory, not to %s", env["DESTINATION"])
	}

	h := &host{name: "backup", root: t.TempDir(), env: []string{"DISTGEAR_HUB=" + env["DISTGEAR_HUB"], "DISTGEAR_TLS=" + env["DISTGEAR_TLS"]}}
	h.args = strings.Fields(strings.NewReplacer("${DESTINATION}", env["DESTINATION"], "${RETAIN}", env["RETAIN"]).Replace(unit["ExecStart"]))
	h.ready = []string{h.args[0], "backup", env["DESTINATION"], "--verify"}
	s.installCertificates(h, "backup", env["DISTGEAR_TLS"])

	backup := start(t, h.name, s.localize(h, h.env), s.localize(h, h.args)...)
	s.awaitReady(h)
	backup.stop(t)
}
