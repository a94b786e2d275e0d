package hub_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/hub"
)

func TestRestore(t *testing.T) {
	t.Parallel()
	stopped, killed, backup := sampleDirectories(t)

	for name, c := range map[string]struct {
		from           string
		complete, made bool
	}{
		"backup":            {backup, true, true},
		"stopped hub":       {stopped, true, false},
		"killed hub":        {killed, false, false},
		"unrecorded backup": {copyOf(t, backup, unrecorded), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			before := contents(t, c.from)
			verified, err := hub.VerifyBackup(within(t), c.from)
			must(t, err)
			if verified.Cluster != "default" || verified.LastRecord < sampleEntries || verified.Complete != c.complete || verified.Made.IsZero() == c.made {
				t.Errorf("VerifyBackup = %+v", verified)
			}

			dir := filepath.Join(t.TempDir(), "restored")
			if restored, err := hub.Restore(within(t), c.from, dir, hub.RestoreConfig{Logger: quiet()}); restored != verified || err != nil {
				t.Fatalf("Restore = %+v, %v; want %+v", restored, err, verified)
			}
			if contents(t, c.from) != before {
				t.Error("the source has changed")
			}
			checkSample(t, startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: dir}).URL())
		})
	}

	running := copyOf(t, stopped)
	startHub(t, hub.Config{Dir: running})
	for name, c := range map[string]struct{ from, want string }{
		"log cut":                   {copyOf(t, backup, halved(logBlock)), "1.blk has"},
		"large value changed":       {copyOf(t, backup, flipped(valueBlock)), "wrong checksum"},
		"stopped hub, log changed":  {copyOf(t, stopped, flipped(logBlock)), "incomplete or damaged"},
		"killed hub, log cut":       {copyOf(t, killed, halved(logBlock)), "ends at record"},
		"killed hub, value cut":     {copyOf(t, killed, halved(valueBlock)), "incomplete or damaged"},
		"unrecorded, log changed":   {copyOf(t, backup, unrecorded, flipped(logBlock)), "incomplete or damaged"},
		"unrecorded, log cut":       {copyOf(t, backup, unrecorded, halved(logBlock)), "incomplete or damaged"},
		"unrecorded, value changed": {copyOf(t, backup, unrecorded, flipped(valueBlock)), "incomplete or damaged"},
		"unrecorded, value cut":     {copyOf(t, backup, unrecorded, halved(valueBlock)), "incomplete or damaged"},
		"empty":                     {t.TempDir(), "neither a backup"},
		"URL":                       {"s3://bucket/monday", "local"},
		"in use":                    {running, "a hub or a program runs on it"},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := hub.VerifyBackup(within(t), c.from); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("VerifyBackup: %v; want %q", err, c.want)
			}
			wantNoRestore(t, c.from, hub.RestoreConfig{}, c.want)
		})
	}

	for hubs, want := range map[string]string{
		"h1,h2":               "not three",
		"h1,h2,H1":            "two hubs",
		"h1,h2,../h3":         "cannot be the name",
		"h1,h2,":              "cannot be the name",
		"a:6222,b:6222,c:622": "looks like an address",
	} {
		wantNoRestore(t, backup, hub.RestoreConfig{Hubs: strings.Split(hubs, ",")}, want)
	}
	wantNoRestore(t, backup, hub.RestoreConfig{Cluster: "shop"}, `not "shop"`)
	if _, err := hub.Restore(within(t), backup, stopped, hub.RestoreConfig{}); err == nil || !strings.Contains(err.Error(), "name a new directory") {
		t.Errorf("Restore into a directory that exists: %v", err)
	}
}

// wantNoRestore expects that Restore fails with the given text, and leaves nothing behind.
func wantNoRestore(t *testing.T, from string, cfg hub.RestoreConfig, want string) {
	t.Helper()
	parent := t.TempDir()
	cfg.Logger = quiet()
	if _, err := hub.Restore(within(t), from, filepath.Join(parent, "restored"), cfg); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("Restore: %v; want %q", err, want)
	}
	if left, err := os.ReadDir(parent); len(left) > 0 || err != nil {
		t.Errorf("Restore has left %v, %v", left, err)
	}
}
