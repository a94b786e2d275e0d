//go:build linux && (amd64 || arm64)

package main

import (
	"bytes"
	"go/build"
	"go/importer"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/toolchain"
	"github.com/distgear/distgear/internal/test/testkit"
)

// The subtests share one GOROOT, because making it copies Go's source.
func TestEditorRoot(t *testing.T) {
	testkit.Long(t, "it copies the standard library")
	repository, root := t.TempDir(), t.TempDir()
	must(t, os.CopyFS(filepath.Join(repository, wovenDir), os.DirFS("../../../woven")))
	tools, err := toolchain.Find(t.Context(), "")
	must(t, err)
	must(t, makeEditorRoot(tools, repository, root))
	src := filepath.Join(root, "src")

	// If weaving changed the text of one of our files, the editor would show errors in it.
	t.Run("has the source that programs are built from", func(t *testing.T) {
		changed, err := tools.WovenFiles()
		must(t, err)
		for name, want := range changed {
			if got, err := os.ReadFile(filepath.Join(src, name)); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s differs from the woven file: %v", name, err)
			}
		}
	})

	t.Run("has packages that the go command finds", func(t *testing.T) {
		cmd := exec.Command("go", "list", "-f", "{{.ImportPath}} {{.GoFiles}}", "internal/distgear/...", "cmd/compile/internal/gc")
		cmd.Dir, cmd.Env = src, append(os.Environ(), "GOROOT="+root, "PWD="+src)
		out, err := cmd.CombinedOutput()
		for _, want := range []string{"internal/distgear/member [", " member.go", "internal/distgear/protocol [", "distgear.go"} {
			if err != nil || !strings.Contains(string(out), want) {
				t.Fatalf("go list lacks %q: %v\n%s", want, err, out)
			}
		}
	})

	// Only here do the stub and the woven runtime share a package.
	t.Run("has no conflict of declarations", func(t *testing.T) {
		defer func(before string) { build.Default.GOROOT = before }(build.Default.GOROOT)
		build.Default.GOROOT = root
		runtime, err := importer.ForCompiler(token.NewFileSet(), "source", nil).Import("runtime")
		must(t, err)
		if runtime.Scope().Lookup("DGUpper") == nil || runtime.Scope().Lookup("distgearTrailer") == nil {
			t.Error("package runtime lacks the woven runtime or the stub")
		}
	})

	t.Run("passes edits to the repository", func(t *testing.T) {
		for name, source := range map[string]string{
			"runtime/distgear.go":                   "_src/runtime/distgear.go",
			"runtime/zdistgear.go":                  "_stub/stub.go",
			"internal/distgear/member/member.go":    "_src/internal/distgear/member/member.go",
			"internal/distgear/tenure/tenure.go":    "tenure/tenure.go",
			"cmd/compile/internal/walk/distgear.go": "_src/cmd/compile/internal/walk/distgear.go",
		} {
			must(t, os.WriteFile(filepath.Join(src, name), []byte(name), 0o600))
			wantContent(t, filepath.Join(repository, wovenDir, source), name)
		}
	})

	t.Run("keeps and names files that have not reached the repository", func(t *testing.T) {
		strays := map[string]string{
			"runtime/distgear_chan.go":          "internal/woven/_src/runtime/distgear_chan.go", // replaces its link
			"internal/distgear/member/fresh.go": "internal/woven/_src/internal/distgear/member/fresh.go",
			"internal/distgear/tenure/fresh.go": "internal/woven/tenure/fresh.go",
		}
		for name := range strays {
			saved := filepath.Join(src, name+".new")
			must(t, os.WriteFile(saved, []byte("work"), 0o600))
			must(t, os.Rename(saved, filepath.Join(src, name)))
		}

		err := makeEditorRoot(tools, repository, root)
		if err == nil || strings.Count(err.Error(), "\tmv ") != len(strays) {
			t.Fatalf("got %v, want %d files named", err, len(strays))
		}
		for name, source := range strays {
			if !strings.Contains(err.Error(), name+`" `+source) {
				t.Errorf("%s is not sent to %s:\n%v", name, source, err)
			}
			wantContent(t, filepath.Join(src, name), "work")
		}
	})
}

func wantContent(t *testing.T, file, want string) {
	t.Helper()
	if got, err := os.ReadFile(file); err != nil || string(got) != want {
		t.Errorf("%s has %.40q, want %q: %v", file, got, want, err)
	}
}
