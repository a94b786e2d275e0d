package build

import (
	"io"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

func TestStartsGoroutines(t *testing.T) {
	files := fstest.MapFS{}
	for name, text := range map[string]string{
		"go.mod":            "module m\ngo 1.24",
		"statement/main.go": "package main\nfunc main() { go main() }",
		"method/main.go":    "package main\nimport \"sync\"\nfunc main() { new(sync.WaitGroup).\nGo(main) }",
		"words/main.go":     "package main\nimport \"fmt\"\n// go on\nfunc main() { fmt.Print(`go x.Go(`) }",
		"words/a_test.go":   "package main\nfunc f() { go f() }",
		"indirect/main.go":  "package main\nimport _ \"m/library\"\nfunc main() {}",
		"library/doc.go":    "package library",
		"library/tagged.go": "//go:build fast\n\npackage library\nfunc f() { go f() }",
	} {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		flags, target string
		want          bool
	}{
		{"", "./statement", true},
		{"", "m/statement", true},
		{"", "method/main.go", true},
		{"", "./words", false},
		{"", "./indirect", false},
		{"-tags=fast", "./indirect", true},
		{"", "./missing", false},
	} {
		b, err := New(t.Context(), Config{Dir: dir, Flags: strings.Fields(c.flags), Stdout: io.Discard, Stderr: io.Discard})
		if err != nil {
			t.Fatal(err)
		}
		if got := b.StartsGoroutines(t.Context(), []string{c.target}); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}

		b.Close()
		if _, err := os.Stat(b.work.Name()); err == nil {
			t.Error("Close has left the directory")
		}
	}
}

func TestMakeWorkDir_RemovesAbandoned(t *testing.T) {
	parent := t.TempDir()
	create := func(age time.Duration) *os.File {
		dir, err := makeWorkDir(parent)
		if err == nil {
			err = os.Chtimes(dir.Name(), time.Time{}, time.Now().Add(-age))
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { dir.Close() })
		return dir
	}
	used, abandoned, young := create(time.Hour), create(time.Hour), create(0)
	abandoned.Close()
	young.Close()

	create(0)
	for dir, kept := range map[*os.File]bool{used: true, young: true, abandoned: false} {
		if _, err := os.Stat(dir.Name()); (err == nil) != kept {
			t.Errorf("want kept %v, got %v", kept, err)
		}
	}
}

func TestCheckReplaceable(t *testing.T) {
	dir := writeFiles(t, map[string]string{"macho": "\xcf\xfa\xed\xfe\x0c\x00\x00\x01"})
	for path, want := range map[string]bool{dir + "/new": true, dir + "/macho": true, os.Args[0]: true, dir: false, "build.go": false, os.DevNull: false} {
		if err := checkReplaceable(path); (err == nil) != want {
			t.Errorf("%s: got %v", path, err)
		}
	}
}
