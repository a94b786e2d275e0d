//go:build linux && (amd64 || arm64)

package toolchain

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// CI runs this test in a step of its own, so that no other has to wait for the woven Go.
func TestPrepare_HappensOnce(t *testing.T) {
	must(t, find(t).Prepare(t.Context(), t.Output()))

	var progress strings.Builder
	must(t, find(t).Prepare(t.Context(), &progress))
	if progress.Len() > 0 {
		t.Errorf("prepared again: %s", &progress)
	}
}

func TestPrepare_NamesAllThatAReleaseLacks(t *testing.T) {
	t.Setenv(EnvCache, t.TempDir())
	tools := find(t)
	for _, change := range []struct{ file, from, to string }{
		{"src/cmd/compile/internal/walk/assign.go", "func walkAssign(", "func walkAssignment("},
		{"src/runtime/chan.go", "func chanlen(", "func channelLength("},
		{"src/sync/mutex.go", "type Locker interface", "func (m *Mutex) LockSoon() {}\ntype Locker interface"},
	} {
		text, err := os.ReadFile(filepath.Join(tools.Root, change.file))
		must(t, err)
		tools.Root = linkAllBut(t, tools.Root, change.file)
		must(t, os.WriteFile(filepath.Join(tools.Root, change.file), []byte(strings.Replace(string(text), change.from, change.to, 1)), 0o600))
	}

	wantRefusal(t, tools, tools.Version+` is not supported by this version of DistGear:
package cmd/compile/internal/walk: func walkAssign not found
package runtime: func chanlen not found
package sync: func Mutex.LockSoon is new, and its replacement is missing`)
}

func TestPrepare_RefusesOldReleasesAndOtherSystems(t *testing.T) {
	for _, test := range []struct{ version, host, target, arch, want string }{
		{"go1.26.8", "linux", "linux", "amd64", "go1.26.8 is not supported: DistGear needs go1.27 or later: update Go, or set GOTOOLCHAIN=go1.27.0"},
		{"go1.9", "linux", "linux", "arm64", "go1.9 is not supported: DistGear needs go1.27 or later: update Go, or set GOTOOLCHAIN=go1.27.0"},
		{"go1.26.0", "windows", "linux", "arm64", "this is windows for linux/arm64"},
		{"go1.26.0", "linux", "windows", "amd64", "this is linux for windows/amd64"},
		{"go1.26.0", "linux", "linux", "386", "this is linux for linux/386"},
	} {
		tools := &Toolchain{Version: test.version, Arch: test.arch, Cache: t.TempDir(), hostOS: test.host, targetOS: test.target}
		wantRefusal(t, tools, test.want)
	}
}

// The usual file system of a Mac takes two such names for one file.
func TestWovenFiles_DifferInMoreThanCase(t *testing.T) {
	tools := find(t)
	all, err := tools.WovenFiles()
	must(t, err)

	spellings := map[string]string{}
	add := func(name string) {
		if other := spellings[strings.ToLower(name)]; other != "" && other != name {
			t.Errorf("%s and %s", name, other)
		}
		spellings[strings.ToLower(name)] = name
	}
	for name := range all {
		add(name)
		for _, neighbour := range glob(filepath.Join(tools.Root, "src", filepath.Dir(name)), "*") {
			add(filepath.Join(filepath.Dir(name), filepath.Base(neighbour)))
		}
	}
}

func TestWoven_RefusesPlugins(t *testing.T) {
	tools := find(t)
	must(t, tools.Prepare(t.Context(), t.Output()))

	tools.dir = t.TempDir()
	must(t, files{
		"go.mod":     []byte("module example/library\ngo 1.25\n"),
		"library.go": []byte("package library\nimport _ \"plugin\"\n"),
	}.writeTo(tools.dir))

	const want = "package example/library imports plugin"
	if _, err := output(tools.Woven(t.Context(), "build")); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// wantRefusal checks that Prepare fails with a message that ends in want, before it builds anything.
func wantRefusal(t *testing.T, tools *Toolchain, want string) {
	t.Helper()
	if err := tools.Prepare(t.Context(), nil); err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got\n%v\nwant\n%s", err, want)
	}
	if exists(tools.compilerDir()) {
		t.Error("the refused release has left files in the cache")
	}
}

// linkAllBut returns a new folder that looks like root without the file. The folders that lead to
// the file are real, and all else is links.
func linkAllBut(t *testing.T, root, file string) string {
	linked, dir := t.TempDir(), "."
	for next := range strings.SplitSeq(file, "/") {
		must(t, os.MkdirAll(filepath.Join(linked, dir), 0o700))
		entries, err := os.ReadDir(filepath.Join(root, dir))
		must(t, err)
		for _, entry := range entries {
			if name := entry.Name(); name != next {
				must(t, os.Symlink(filepath.Join(root, dir, name), filepath.Join(linked, dir, name)))
			}
		}
		dir = filepath.Join(dir, next)
	}
	return linked
}

func find(t *testing.T) *Toolchain {
	t.Helper()
	tools, err := Find(t.Context(), "")
	must(t, err)
	return tools
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
