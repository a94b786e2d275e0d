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
	"strings"
	"sync"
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

// built has the folder of the binaries of each target that this process has built. Asking the go
// command again would take longer than most runs.
var built sync.Map

type target struct {
	kind          buildKind
	source, names string
}

// build builds the named folders of source with one go command, and returns a folder that has a
// binary for each. The binaries are kept in the toolchain's cache, so that unchanged ones are not
// linked again; the test gets its own links to them, which a concurrent build does not replace.
func build(t *testing.T, kind buildKind, source string, names ...string) string {
	t.Helper()
	source, err := filepath.Abs(source)
	must(t, err)

	if kept, ok := built.Load(target{kind, source, strings.Join(names, " ")}); ok {
		defer lockFolder(t, kept.(string)).Close()
		return linkBinaries(t, kept.(string), names)
	}

	tools, err := toolchain.Find(t.Context(), source)
	must(t, err)
	goCommand := func(ctx context.Context, args ...string) *exec.Cmd { return exec.CommandContext(ctx, "go", args...) }
	if kind == woven {
		must(t, tools.Prepare(t.Context(), t.Output()))
		goCommand = tools.Woven
	}

	kept := filepath.Join(tools.Cache, "conformance", fmt.Sprintf("%s-%.6x", kind, sha256.Sum256([]byte(tools.Version+tools.Arch+source))))
	must(t, os.MkdirAll(kept, 0o700))
	defer lockFolder(t, kept).Close()

	// With version control stamps, every commit would link all programs again.
	args := []string{"build", "-buildvcs=false", "-ldflags=-w", "-o", kept + "/"}
	for _, name := range names {
		args = append(args, "./"+name)
	}
	cmd := goCommand(t.Context(), args...)
	cmd.Dir = source
	cmd.Env = append(cmd.Environ(), "GOGC=400") // the compiler needs an eighth less time
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s build: %v\n%s", kind, err, output)
	}

	t.Logf("%s build with %s for %s", kind, tools.Version, tools.Arch)
	built.Store(target{kind, source, strings.Join(names, " ")}, kept)
	return linkBinaries(t, kept, names)
}

// lockFolder keeps other builds out of a folder until the result is closed.
func lockFolder(t *testing.T, path string) *os.File {
	lock, err := os.Open(path)
	must(t, err)
	must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	return lock
}

// linkBinaries returns a new folder with the named binaries of the folder kept.
func linkBinaries(t *testing.T, kept string, names []string) string {
	own := t.TempDir()
	for _, name := range names {
		path := filepath.Join(own, name)
		if *arm64 { // the kernel need not know qemu: a script takes the binary's place
			script, err := filepath.Abs("testdata/qemu.sh")
			must(t, errors.Join(err, os.Symlink(script, path)))
			path += ".arm64"
		}

		if binary := filepath.Join(kept, name); os.Link(binary, path) != nil {
			// A copy written by this process could be open in a forked child, and fail to start.
			must(t, exec.Command("cp", binary, path).Run())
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
