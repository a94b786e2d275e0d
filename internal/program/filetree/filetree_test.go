package filetree

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// makeFolder returns a folder whose files contain their names.
func makeFolder(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		path := filepath.Join(dir, name)
		must(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(name), 0o600))
	}
	return dir
}

func pack(t *testing.T, dir string, paths ...string) (*Tree, *bytes.Buffer) {
	t.Helper()
	tree, err := List(dir, paths)
	must(t, err)
	var stream bytes.Buffer
	must(t, tree.Write(&stream))
	return tree, &stream
}

func expectFiles(t *testing.T, dir string, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if content, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
			got[name] = string(content)
		}
		return err
	}))
	if !maps.Equal(got, want) {
		t.Errorf("the folder has %q, want %q", got, want)
	}
}

func TestCopy_KeepsPathsAndFollowsLinks(t *testing.T) {
	from, outside, to := makeFolder(t, "data/in/a 'b'", "data/other"), makeFolder(t, "far/c"), t.TempDir()
	must(t, os.Symlink(outside+"/far", from+"/data/in/link"), os.Symlink(".", from+"/data/in/loop"), os.Symlink("none", from+"/data/in/broken"))

	paths := []string{"./data/in/", "data/in/a 'b'", outside + "/far/"}
	tree, stream := pack(t, from, paths...)
	copied, err := Unpack(stream, to, paths)
	must(t, err)
	expectFiles(t, to, map[string]string{"data/in/a 'b'": "data/in/a 'b'", "data/in/link/c": "far/c", "far/c": "far/c"})
	if copied != (Copied{3, tree.Size()}) || len(tree.LeftOut) != 2 {
		t.Errorf("%+v are copied, and %q left out", copied, tree.LeftOut)
	}
}

func TestList_Refuses(t *testing.T) {
	dir := makeFolder(t, "a/x", "b/x")
	for cause, paths := range map[string][]string{"is empty": {""}, "none": {"none"}, "both be named x": {dir + "/a/x", dir + "/b/x"}} {
		if _, err := List(dir, paths); err == nil || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: the error is %v, want %q", paths, err, cause)
		}
	}
}

func TestUnpack_KeepsANewerFile(t *testing.T) {
	from, to := makeFolder(t, "new", "old"), t.TempDir()
	for name, age := range map[string]time.Duration{"new": -time.Hour, "old": time.Hour} {
		must(t, os.WriteFile(to+"/"+name, []byte("mine"), 0o600), os.Chtimes(to+"/"+name, time.Time{}, time.Now().Add(-age)))
	}

	_, stream := pack(t, from, ".")
	if _, err := Unpack(stream, to, nil); !errors.Is(err, ErrNewer) {
		t.Errorf("the error is %v", err)
	}
	expectFiles(t, to, map[string]string{"new": "mine", "old": "old"})
}

func TestUnpack_WritesNothingPartialOrUnasked(t *testing.T) {
	from, to := makeFolder(t, "content"), t.TempDir()
	tree, unasked := pack(t, from, "content")
	cut := bytes.NewReader(unasked.Bytes()[:bytes.LastIndex(unasked.Bytes(), []byte("tent"))])
	var above bytes.Buffer
	tree.Entries[0].Name = "../content"
	must(t, tree.Write(&above))

	_, cutErr := Unpack(cut, to, nil)
	_, unaskedErr := Unpack(unasked, to, []string{"other"})
	if _, aboveErr := Unpack(&above, to+"/inner", nil); cutErr == nil || unaskedErr == nil || aboveErr == nil {
		t.Errorf("the errors are %v, %v and %v", cutErr, unaskedErr, aboveErr)
	}
	expectFiles(t, to, nil)
}

// A link stands in for a file system that ignores case.
func TestUnpack_RefusesTwoNamesOfOneFile(t *testing.T) {
	from, to, disk := makeFolder(t, "a", "b"), t.TempDir(), t.TempDir()
	must(t, os.Symlink(disk, to+"/out"))
	_ = os.Symlink(disk, to+"/OUT") // on a Mac it exists already

	tree, stream := pack(t, from, "a", "b")
	stream.Reset()
	tree.Entries[0].Name, tree.Entries[1].Name = "out/x", "OUT/x"
	must(t, tree.Write(stream))
	if _, err := Unpack(stream, to, nil); err == nil || !strings.Contains(err.Error(), "ignores case") {
		t.Errorf("the error is %v", err)
	}
	expectFiles(t, disk, map[string]string{"x": "a"})
}
