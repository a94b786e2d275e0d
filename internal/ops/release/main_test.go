//go:build linux

package main

import (
	"archive/zip"
	"bytes"
	"debug/buildinfo"
	"io/fs"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestArchive(t *testing.T) {
	testkit.InStep(t, "ship", "it needs Git")
	t.Parallel()
	first, second := t.TempDir(), t.TempDir()
	for _, out := range []string{first, second} {
		r := release{source: root, out: out, draft: true}
		must(t, r.write(t.Context(), []string{runtime.GOOS + "/" + runtime.GOARCH}))
	}
	run(t, second, nil, "sha256sum", "--check", "--strict", filepath.Join(first, "SHA256SUMS"))

	archive := strings.Fields(string(readFile(t, first, "SHA256SUMS")))[1]
	run(t, first, nil, "tar", "-xf", archive, "--strip-components=1")
	program := filepath.Join(first, "distgear")
	if got := run(t, first, nil, program, "version"); got != "distgear "+distgear.Version {
		t.Errorf("version: %s", got)
	}

	info, err := buildinfo.ReadFile(program)
	must(t, err)
	want := []string{
		"LICENSE", "docs/operating/deploying.md", "deploy/kubernetes/hubs.yaml", "licenses/go/LICENSE",
		"licenses/" + module + "/internal/ops/console/dist/licenses.txt",
	}
	for _, dep := range info.Deps {
		want = append(want, "licenses/"+dep.Path+"/*")
	}
	for _, pattern := range want {
		if found, _ := filepath.Glob(filepath.Join(first, pattern)); len(found) == 0 {
			t.Errorf("the archive lacks %s", pattern)
		}
	}
}

func TestArchive_Zip(t *testing.T) {
	packed, err := packZip("folder", []file{{"docs/page", 0o644, []byte("text")}}, time.Now())
	must(t, err)
	archive, err := zip.NewReader(bytes.NewReader(packed.data), int64(len(packed.data)))
	must(t, err)
	if got, err := fs.ReadFile(archive, "folder/docs/page"); string(got) != "text" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestArchive_Version(t *testing.T) {
	testkit.InStep(t, "ship", "it needs Git")
	r := release{source: t.TempDir()}
	writeFile(t, filepath.Join(r.source, "file"), nil)
	git(t, r.source, "init")
	git(t, r.source, "add", ".")
	git(t, r.source, "commit", "-m", "First")

	for _, c := range []struct{ command, version, fault string }{
		{"status", distgear.Version + "-" + git(t, r.source, "rev-parse", "--short=12", "HEAD"), ""},
		{"tag v0.0.1", "", "tagged v0.0.1"},
		{"tag v" + distgear.Version, distgear.Version, ""},
		{"rm file", "", "commit these changes"},
	} {
		git(t, r.source, strings.Fields(c.command)...)
		r.version = ""
		if err := r.readCommit(t.Context()); r.version != c.version || err != nil && !strings.Contains(err.Error(), c.fault) {
			t.Errorf("after git %s: %q, %v", c.command, r.version, err)
		}
	}
}

// git runs git without the user's configuration.
func git(t *testing.T, dir string, args ...string) string {
	t.Helper()
	command := []string{"git", "-c", "user.name=Test", "-c", "user.email=test@example.com"}
	return run(t, dir, []string{"GIT_CONFIG_GLOBAL=/dev/null"}, append(command, args...)...)
}
