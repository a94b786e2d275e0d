package main

import (
	"crypto/sha256"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

// BenchmarkBatchRow checks the trials with a program of this repository, so that it needs none of
// the modules of real/.
func BenchmarkBatchRow(b *testing.B) {
	o := options{N: 1, Sides: []string{goOnOne, "distgear"}, programs: new(programs)}
	defer o.programs.removeAll()

	for b.Loop() {
		job := realProgram{Name: "collatz", Package: "./examples/unchanged/collatz/mended", folder: ".."}
		if r := job.batchRows()[0].measure(o, io.Discard); len(r.Errors) > 0 || r.Lines[1].Medians["distgear"] == 0 {
			b.Errorf("a sound program, whose member uses some CPU time: %+v", r)
		}

		job.digest = []byte("of another output")
		if _, err := job.batchTrial(spec{Side: "go"}, o); err == nil {
			b.Error("a run with another output has a figure")
		}
	}
}

func TestHashFiles_TellsOutputsApart(t *testing.T) {
	measure := func(files map[string]string) (digest string, size int64) {
		folder, dir := fstest.MapFS{}, filepath.Join(t.TempDir(), "work")
		for name, text := range files {
			folder[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if err := os.CopyFS(dir, folder); err != nil {
			t.Fatal(err)
		}

		sum := sha256.New()
		size, err := hashFiles(sum, dir)
		if err != nil {
			t.Fatal(err)
		}
		return string(sum.Sum(nil)), size
	}

	right := map[string]string{"a": "12", "sub/b": "3"}
	want, _ := measure(right)
	if got, size := measure(right); got != want || size != 3 {
		t.Errorf("the same files in another folder have another digest, or the size %d", size)
	}

	for fault, files := range map[string]map[string]string{
		"another content":  {"a": "12", "sub/b": "4"},
		"another name":     {"a": "12", "sub/c": "3"},
		"a misplaced byte": {"a": "1", "sub/b": "23"},
		"a leftover":       {"a": "12", "sub/b": "3", "sub/b.tmp": ""},
	} {
		if got, _ := measure(files); got == want {
			t.Errorf("%s does not change the digest", fault)
		}
	}
}
