//go:build linux && (amd64 || arm64)

package conformance

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/program/toolchain"
)

type buildKind string

const (
	plain buildKind = "plain"
	woven buildKind = "woven"
)

// selectRelease makes all later go commands of this process those of a release, if one is given.
func selectRelease(nameOrRoot string) error {
	if nameOrRoot == "" {
		return nil
	}
	if !filepath.IsAbs(nameOrRoot) {
		return os.Setenv("GOTOOLCHAIN", nameOrRoot)
	}

	bin := filepath.Join(nameOrRoot, "bin")
	_, err := exec.LookPath(filepath.Join(bin, "go"))
	return errors.Join(err, os.Setenv("GOTOOLCHAIN", "local"), os.Setenv("GOROOT", nameOrRoot), os.Setenv("PATH", bin+":"+os.Getenv("PATH")))
}

// build builds the named folders of source with one go command, and returns a folder that has a
// binary for each. The binaries are kept in the toolchain's cache, so that unchanged ones are not
// linked again; the test gets its own links to them, which a concurrent build does not replace.
func build(t *testing.T, kind buildKind, source string, names ...string) string {
	t.Helper()
	source, err := filepath.Abs(source)
	must(t, err)
	tools, err := toolchain.Find(t.Context(), source)
	must(t, err)

	goCommand := func(ctx context.Context, args ...string) *exec.Cmd { return exec.CommandContext(ctx, "go", args...) }
	if kind == woven {
		must(t, tools.Prepare(t.Context(), t.Output()))
		goCommand = tools.Woven
	}

	kept := filepath.Join(tools.Cache, "conformance", fmt.Sprintf("%s-%.6x", kind, sha256.Sum256([]byte(tools.Version+source))))
	must(t, os.MkdirAll(kept, 0o700))
	lock, err := os.Open(kept)
	must(t, err)
	defer lock.Close()
	must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))

	// With version control stamps, every commit would link all programs again.
	args := []string{"build", "-buildvcs=false", "-ldflags=-w", "-o", kept + "/"}
	for _, name := range names {
		args = append(args, "./"+name)
	}
	cmd := goCommand(t.Context(), args...)
	cmd.Dir = source
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s build: %v\n%s", kind, err, output)
	}

	t.Logf("%s build with %s", kind, tools.Version)

	own := t.TempDir()
	for _, name := range names {
		if binary := filepath.Join(kept, name); os.Link(binary, filepath.Join(own, name)) != nil {
			// A copy written by this process could be open in a forked child, and fail to start.
			must(t, exec.Command("cp", binary, own).Run())
		}
	}
	return own
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
