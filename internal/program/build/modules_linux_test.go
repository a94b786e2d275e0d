package build

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/distgear/distgear/internal/program/roots"
)

func writeFiles(t *testing.T, texts map[string]string) (dir string) {
	files := fstest.MapFS{}
	for name, text := range texts {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	dir = t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

// publishModules lets the go command find two modules without a go.mod, which have the package store.
func publishModules(t *testing.T) {
	files := map[string]string{}
	for _, path := range []string{"example.com/store", "example.com/fork"} {
		var zipped bytes.Buffer
		w := zip.NewWriter(&zipped)
		file, _ := w.Create(path + "@v1.2.0/store.go") // a buffer cannot fail
		_, _ = io.WriteString(file, "package store\nvar Items map[string]int\n")
		_ = w.Close()
		files[path+"/@v/v1.2.0.zip"], files[path+"/@v/v1.2.0.mod"] = zipped.String(), "module example.com/store\n"
		files[path+"/@v/v1.2.0.info"] = `{"Version": "v1.2.0"}`
	}
	useProxy(t, files)
}

// useProxy gives the go command an empty module cache, and a proxy that has only these files.
func useProxy(t *testing.T, files map[string]string) {
	t.Setenv("GOPROXY", "file://"+writeFiles(t, files))
	t.Setenv("GOSUMDB", "off")
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOFLAGS", "-modcacherw")
}

func TestWithRoots_InAnotherModule(t *testing.T) {
	publishModules(t)
	const goMod = "module m\ngo 1.24\nrequire example.com/store v1.2.0\n"
	for name, c := range map[string]struct{ replace, prepare, flags string }{
		"module cache": {},
		"replace":      {replace: "replace example.com/store => example.com/fork v1.2.0\n"},
		"workspace":    {prepare: "work init ."},
		"vendor":       {prepare: "mod vendor"},
		"modfile":      {prepare: "mod tidy -modfile=other.mod", flags: "-modfile=other.mod"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := writeFiles(t, map[string]string{
				"go.mod": goMod + c.replace, "other.mod": goMod, "main.go": "package main\nimport _ \"example.com/store\"\nfunc main() {}",
			})
			b, err := New(t.Context(), Config{Dir: dir, Flags: strings.Fields(c.flags), Stdout: t.Output(), Stderr: t.Output()})
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close()
			runPlain := func(args ...string) string {
				output, err := b.command(t.Context(), Plain, args...).CombinedOutput()
				if err != nil {
					t.Fatalf("go %v: %v\n%s", args, err, output)
				}
				return string(output)
			}
			runPlain("mod", "tidy")
			if c.prepare != "" {
				runPlain(strings.Fields(c.prepare)...)
			}

			marking, err := b.withRoots(t.Context(), []string{"."}, roots.Names{Roots: []string{"store.Items"}})
			if err != nil {
				t.Fatal(err)
			}

			// Only the marked file imports the runtime.
			list := append([]string{"list", "-f", "{{.Imports}} {{.Module.Path}} {{.Module.Version}}"}, marking.config.Flags...)
			if got, want := runPlain(append(list, "example.com/store")...), "[runtime] example.com/store v1.2.0\n"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}

func TestWithRoots_AddsTheSafeTagOfGinsCodec(t *testing.T) {
	const codec = "github.com/ugorji/go/codec"
	dir := writeFiles(t, map[string]string{
		"go.mod":       "module m\ngo 1.24\nrequire " + codec + " v1.0.0\nreplace " + codec + " => ./codec\n",
		"main.go":      "package main\nimport _ \"" + codec + "\"\nfunc main() {}",
		"codec/go.mod": "module " + codec, "codec/codec.go": "package codec",
	})
	b, err := New(t.Context(), Config{Dir: dir, Flags: []string{"-tags=a,b"}, Stdout: t.Output(), Stderr: t.Output()})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()

	marking, err := b.withRoots(t.Context(), []string{"."}, roots.Names{})
	if err != nil {
		t.Fatal(err)
	}
	if got := marking.flag("tags"); got != "a,b,codec.safe" {
		t.Errorf("the tags are %q", got)
	}
}

func TestCrossInstallIgnoresAWrittenGOBIN(t *testing.T) {
	dir := writeFiles(t, map[string]string{"env": "GOBIN=/opt/bin\nGOVCS=*:off"})
	t.Setenv("GOENV", dir+"/env")
	other := map[string]string{"amd64": "arm64", "arm64": "amd64"}[runtime.GOARCH]
	b, err := New(t.Context(), Config{Dir: dir, Arch: other})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()

	cmd := b.buildCommand(t.Context(), Plain, nil, []string{"example.com/tool@v1.0.0"})
	cmd.Args = []string{"go", "env", "-changed", "GOBIN", "GOVCS"}
	if got, err := cmd.Output(); err != nil || string(got) != "GOVCS='*:off'\n" {
		t.Errorf("go install would have the settings %q: %v", got, err)
	}
}
