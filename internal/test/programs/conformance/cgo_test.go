//go:build linux && (amd64 || arm64) && cgo

package conformance

// Go leaves this file out on a machine without a C compiler. The check's step programs installs one.

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A program with cgo gives what it gives alone, although its goroutines in pure Go travel.
func TestCgo_RunsAtHome(t *testing.T) {
	testkit.Long(t, "it builds with the C compiler")
	t.Parallel()
	binary := filepath.Join(build(t, woven, corpus+"/cgo", "work"), "work")

	const (
		wentBack = stayedLater + ": it uses "
		written  = "pointer 7\nnumber 7\nstruct 7\nvariable 7\npinned 7\npinned variable 7\ncallback 7\npanic 7\n"
	)
	for name, scene := range map[string]struct {
		args, stdout  string
		modes, stderr []string
	}{
		"stays": {args: "stays", stdout: strings.Repeat("3 3 3 3;", 4), stderr: []string{
			stayedHome + ": it uses the C function scale\n", stayedHome + ": it uses the C variable factor\n",
			stayedHome + ": it uses a cgo.Handle\n", ranElsewhere,
			`limit +it uses the C function scale\n.* change +if its C keeps no state, list main in the setting c_anywhere`,
		}},
		"function":    {args: "returns function", stdout: "3\n", stderr: []string{wentBack + "C code"}},
		"variable":    {args: "returns variable", stdout: "3\n", stderr: []string{wentBack + "C memory"}},
		"handle":      {args: "returns handle", stdout: "3\n", stderr: []string{wentBack + "C code"}},
		"opaque":      {args: "returns opaque", stdout: "3\n", stderr: []string{wentBack + "C code"}},
		"reads":       {args: "reads", stdout: "kernel 7\nthread 7\nstruct 7\nnumber 7\npinned 7\n"},
		"writes":      {args: "writes", stdout: written, modes: []string{protocol.ModeVerify}},
		"steps":       {args: "writes", stdout: written, modes: []string{protocol.ModeVerify, protocol.ModeSteps}},
		"pointers":    {args: "pointers", stdout: "7 true 4 5\n"},
		"thread":      {args: "thread", stdout: "called\n"},
		"environment": {args: "environment", stdout: "yes\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			repeat(t, binary, 1, func(r *run) {
				inMode(scene.modes...)(r)
				r.Args = strings.Fields(scene.args)
				r.execute()
				r.wantExit(0)
				r.wantStdout(scene.stdout)
				r.wantStderr(scene.stderr...)
			})
		})
	}

	// The driver of a database runs at home anyway, so its C keeps no goroutine there.
	t.Run("database", func(t *testing.T) {
		repeat(t, binary, 1, func(r *run) {
			r.spreadAll()
			r.Args = []string{"database"}
			r.execute()
			program{stdout: "33333333"}.check(r)
		})
	})
}

// Copies share what C writes to their state, and never misread what belongs to the C of another.
func TestCgo_Copies(t *testing.T) {
	testkit.Long(t, "it builds with the C compiler")
	t.Parallel()
	server := buildCopies(t, "testdata/copies/cgo")
	for name, test := range map[string]func(*testing.T, copiedServer){
		"writes":    writesOfCAreStored,
		"handles":   handlesAreEachCopysOwn,
		"refused":   pointersOfCAreRefused,
		"start":     pointersOfTheStartAreRefused,
		"successor": successorsCannotUsePointersOfC,
		"database":  databasesAreNamed,
		"check":     checkAgreesOnC,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.withNewState(t))
		})
	}
}

func writesOfCAreStored(t *testing.T, s copiedServer) {
	s.options.Modes = []string{protocol.ModeVerify}
	a, b := s.start(t), s.start(t)
	a.stderr.await(t, "what C writes to files and sockets does not wait for the hub")
	a.expect(t, "add", "ok")
	b.expect(t, "add", "ok")
	a.expect(t, "pin", "ok")
	b.expect(t, "count", "2")

	// The answer has waited for the hub, although no barrier has seen the change.
	a.expect(t, "add pinned", "ok")
	a.kill(t)
	b.expect(t, "count", "3")
	b.expect(t, "own", "true")
}

func handlesAreEachCopysOwn(t *testing.T, s copiedServer) {
	a, b := s.start(t), s.start(t)
	a.expect(t, "store handle", "ok")
	b.expect(t, "make handle", "ok") // Go would give it the same number
	a.expect(t, "handle", "7")
	wantAnswerWith(t, b, "handle", "this cgo.Handle is another copy's")
}

func pointersOfCAreRefused(t *testing.T, s copiedServer) {
	for _, request := range []string{"store session", "store number"} {
		c := s.start(t)
		c.send(request)
		c.awaitExit(t, protocol.ExitFatal)
		c.stderr.await(t, "stores a pointer to C memory")
	}
}

func pointersOfTheStartAreRefused(t *testing.T, s copiedServer) {
	s.sharing.Active = "one"
	c := s.spawn(t, "untyped")
	c.awaitExit(t, protocol.ExitFatal)
	c.stderr.await(t, "list main.store.untyped in own:")

	s.sharing.Own = []string{"main.store.untyped"}
	s.start(t, "untyped").expect(t, "own", "true")
}

func successorsCannotUsePointersOfC(t *testing.T, s copiedServer) {
	s.sharing.Active = "one"
	first := s.start(t)
	for _, kind := range []string{"session", "number", "handle"} {
		first.expect(t, "store "+kind, "ok")
		first.expect(t, kind, "7")
	}
	first.kill(t)

	next := s.start(t)
	wantAnswerWith(t, next, "session", "uses C memory or mapped memory of another copy")
	wantAnswerWith(t, next, "number", "uses C memory or mapped memory of another copy")
	wantAnswerWith(t, next, "handle", "this cgo.Handle is another copy's")
	next.expect(t, "own", "true")
}

func databasesAreNamed(t *testing.T, s copiedServer) {
	c := s.start(t, filepath.Join(t.TempDir(), "shop.db"))
	c.expect(t, "open database", "0")
	c.stderr.await(t, "shop.db as an embedded database does")
}

func wantAnswerWith(t *testing.T, c *runningCopy, request, want string) {
	t.Helper()
	if got := c.ask(request); !strings.Contains(got, want) {
		t.Fatalf("%s: got %q, want %q in it", request, got, want)
	}
}

// The check gives the fields the verdicts that the copy does, and its advice is what the cases above follow.
func checkAgreesOnC(t *testing.T, s copiedServer) {
	for hasOneActive, kind := range map[bool]check.Kind{false: check.Wrong, true: check.Lost} {
		findings, err := check.Run(t.Context(), check.Options{
			Go: goCommand, Dir: "testdata/copies/cgo", Copies: &check.Copies{Roots: s.sharing.Roots, OneActive: hasOneActive},
		})
		must(t, err)

		var own, reported []string
		for _, f := range findings {
			if f.Kind == check.Own {
				own = append(own, f.Name)
			} else if f.Code == "c-pointer" && f.Kind == kind {
				reported = append(reported, f.Name)
			}
		}
		if got := fmt.Sprint(own, reported); got != "[main.store.session main.store.handle] [main.entry.session main.entry.number main.entry.handle]" {
			t.Errorf("own and %s: %s", kind, got)
		}
	}
}
