package main

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestMain(m *testing.M) {
	geartest.Main(m, geartest.Roles{
		"hub":      geartest.HubsRole,
		"tutorial": func(context.Context, []string) error { main(); return nil },
	})
}

// TestAlone: each part of docs/start/library.md prints what the page says.
func TestAlone(t *testing.T) {
	t.Parallel()
	for command, want := range map[string]string{
		"upload v2":      "upload v2\nuploaded: v2.tar",
		"release v2":     "upload v2\nrestart with v2.tar\ndone: running v2.tar",
		"release broken": "upload broken\nrestart with broken.tar\nrestart with the version before\nremove broken",
		"visit":          "visit 1\nthe shop is open",
		"check":          "1000 links work",
	} {
		p := tutorial(t, command, "", want)
		if err := p.Wait(); (err != nil) != (command == "release broken") {
			t.Errorf("%s: %v", command, err)
		}
		if got := printed(p); got != want {
			t.Errorf("%s printed %q, want %q", command, got, want)
		}
	}
}

// TestCluster: with a hub the processes share their work and what they count, and a rollout survives the death of one.
func TestCluster(t *testing.T) {
	testkit.Long(t, "it waits for a lease and for the rollout's pauses")
	t.Parallel()
	hub := geartest.StartHubs(t, geartest.Hubs{Role: "hub", Count: 1, Disk: true, TTL: testkit.ShortTTL}).URLs()
	first := tutorial(t, "serve", hub, "serves as")
	tutorial(t, "serve", hub, "serves as")

	for _, c := range []struct{ command, want string }{{"upload v2", "uploaded: v2.tar"}, {"visit", "visit 1\nthe shop is open"}, {"visit", "visit 2"}, {"check", "1000 links work"}} {
		p := tutorial(t, c.command, hub, c.want)
		if err := p.Wait(); err != nil || printed(p) != c.want {
			t.Errorf("%s printed %q, want %q: %v", c.command, printed(p), c.want, err)
		}
	}

	go func() {
		first.Line("upload v2 to server")
		first.Kill()
	}()
	if got := tutorial(t, "rollout v2", hub, "done:").Ready(); got != "v2 is everywhere" {
		t.Errorf("the rollout ended with %q", got)
	}
}

// tutorial starts the program with a command, and waits until it has printed the first line of ready. hub is empty for a
// process that is alone.
func tutorial(t *testing.T, command, hub, ready string) *geartest.Process {
	t.Helper()
	line, _, _ := strings.Cut(ready, "\n")
	return geartest.Start(t, geartest.Child{
		Role: "tutorial", Args: strings.Fields(command), Dir: t.TempDir(), Env: []string{"DISTGEAR_HUB=" + hub}, Ready: line,
	})
}

// printed is what a process wrote on its standard output.
func printed(p *geartest.Process) string {
	lines := slices.DeleteFunc(strings.Split(p.Output(), "\n"), func(line string) bool { return strings.HasPrefix(line, "! ") })
	return strings.Join(lines, "\n")
}
