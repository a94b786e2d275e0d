package continuous

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"time"

	"github.com/distgear/distgear/internal/hub/hubdir"
)

// tempDir has the files that a Dir is writing. Their names begin with the time, so those of a killed process expire.
const tempDir = "tmp/"

// Dir is a Store in a local directory. The first Put creates the directory.
type Dir string

// IsContinuous reports whether the directory has a continuous backup, or the remains of one.
func (d Dir) IsContinuous() bool {
	_, markerErr := os.Stat(d.path(markerFile))
	_, headsErr := os.Stat(d.path(headsDir))
	return markerErr == nil || headsErr == nil
}

func (d Dir) path(name string) string { return filepath.Join(string(d), filepath.FromSlash(name)) }

// Put implements Store.
func (d Dir) Put(_ context.Context, name string, data []byte) error {
	target := d.path(name)
	if err := errors.Join(makeDir(d.path(tempDir)), makeDir(filepath.Dir(target))); err != nil {
		return err
	}
	f, err := os.CreateTemp(d.path(tempDir), formatTime(time.Now().UnixNano())+"-")
	if err != nil {
		return err
	}

	_, err = f.Write(data)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil {
		err = os.Rename(f.Name(), target)
	}
	if err != nil {
		_ = os.Remove(f.Name()) // or else it expires
		return err
	}
	return hubdir.Sync(filepath.Dir(target))
}

// makeDir is os.MkdirAll, but commits what it creates to disk.
func makeDir(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
		return err
	}
	if err := makeDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return hubdir.Sync(filepath.Dir(dir))
}

// Get implements Store.
func (d Dir) Get(_ context.Context, name string) ([]byte, error) { return os.ReadFile(d.path(name)) }

// Delete implements Store.
func (d Dir) Delete(_ context.Context, name string) error {
	if err := os.Remove(d.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if dir := filepath.Dir(filepath.FromSlash(name)); filepath.Dir(dir) != "." {
		_ = os.Remove(d.path(dir)) // that of a history, if it is empty now
	}
	return nil
}

// List implements Store.
func (d Dir) List(_ context.Context, dir string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		root := filepath.ToSlash(filepath.Clean(dir))
		_ = fs.WalkDir(os.DirFS(string(d)), root, func(name string, entry fs.DirEntry, err error) error { // yield gets the errors
			switch {
			case name == "lost+found":
				return fs.SkipDir
			case errors.Is(err, fs.ErrNotExist), err == nil && entry.IsDir():
			case !yield(name, err) || err != nil:
				return fs.SkipAll
			}
			return nil
		})
	}
}
