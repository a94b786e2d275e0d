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
	"slices"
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

// ownBinaries is the folder of this process's links to the binaries that it has built. TestMain makes it.
var ownBinaries string

// built has the path of each such link. Asking the go command again would take longer than most runs.
var built sync.Map

func isBuilt(path string) bool {
	_, ok := built.Load(path)
	return ok
}

// ownFolder returns the folder in ownBinaries for one way to build.
func ownFolder(t *testing.T, way ...string) string {
	own := filepath.Join(ownBinaries, fmt.Sprintf("%.6x", sha256.Sum256([]byte(strings.Join(way, " ")))))
	must(t, os.MkdirAll(own, 0o700))
	return own
}

// build builds the named folders of source with one go command, and returns a folder that has a
// binary for each. The binaries are kept in the toolchain's cache, so that unchanged ones are not
// linked again; this process gets its own links to them, which another's build does not replace.
func build(t *testing.T, kind buildKind, source string, names ...string) string {
	t.Helper()
	own := ownFolder(t, string(kind), source)
	isReady := func(name string) bool { return isBuilt(filepath.Join(own, name)) }
	if !slices.ContainsFunc(names, func(name string) bool { return !isReady(name) }) {
		return own
	}

	// A run of all tests needs all of these programs, and one go command costs far less than one for each.
	if kind == woven && (source == probes || source == faulty) && selection() == "" {
		others := slices.DeleteFunc(programsIn(t, source), func(name string) bool { return name == "simd" || slices.Contains(names, name) })
		names = append(others, names...)
	}

	source, err := filepath.Abs(source)
	must(t, err)
	tools, err := toolchain.Find(t.Context(), source)
	must(t, err)
	command := goCommand
	if kind == woven {
		must(t, tools.Prepare(t.Context(), t.Output()))
		command = tools.Woven
	}

	kept := filepath.Join(tools.Cache, "conformance", fmt.Sprintf("%s-%.6x", kind, sha256.Sum256([]byte(tools.Version+tools.Arch+source))))
	must(t, os.MkdirAll(kept, 0o700))
	defer lockFolder(t, kept).Close()

	// Another test may have built some meanwhile.
	names = slices.DeleteFunc(slices.Clone(names), isReady)
	if len(names) == 0 {
		return own
	}

	// With version control stamps, every commit would link all programs again.
	args := []string{"build", "-buildvcs=false", "-ldflags=-w", "-o", kept + "/"}
	for _, name := range names {
		args = append(args, "./"+name)
	}
	cmd := command(t.Context(), args...)
	cmd.Dir = source
	cmd.Env = append(cmd.Environ(), "GOGC=400") // the compiler needs an eighth less time
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s build: %v\n%s", kind, err, output)
	}

	t.Logf("%s build with %s for %s", kind, tools.Version, tools.Arch)
	for _, name := range names {
		linkBinary(t, filepath.Join(kept, name), filepath.Join(own, name))
	}
	return own
}

// goCommand returns the ordinary go command.
func goCommand(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "go", args...)
}

// lockFolder keeps other builds out of a folder until the result is closed.
func lockFolder(t *testing.T, path string) *os.File {
	lock, err := os.Open(path)
	must(t, err)
	must(t, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	return lock
}

// linkBinary makes a binary available at a path in ownBinaries.
func linkBinary(t *testing.T, binary, path string) {
	link := path
	if *arm64 { // the kernel need not know qemu: a script takes the binary's place
		script, err := filepath.Abs("testdata/qemu.sh")
		must(t, errors.Join(err, os.Symlink(script, path)))
		link += ".arm64"
	}

	if os.Link(binary, link) != nil {
		// A copy written by this process could be open in a forked child, and fail to start.
		must(t, exec.Command("cp", binary, link).Run())
	}
	built.Store(path, true)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
