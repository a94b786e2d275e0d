package ship

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// What a cache keeps. A file that was used within recentlyUsed may be about to be executed, and a
// partial one may still be written, so these stay even in a cache that is too large.
const (
	keptFor      = 7 * 24 * time.Hour
	keptBytes    = 1 << 30
	recentlyUsed = 10 * time.Minute
)

// Folder is the name of a cache within DistGear's own cache folder.
const Folder = "programs"

// partialPrefix begins the name of a file that is being written.
const partialPrefix = ".distgear-partial-"

// A Cache is a folder of files that are named by their hashes. The folder may have other files too.
type Cache struct{ Dir string }

// Path returns where a file lies, if the cache has it.
func (c Cache) Path(id ID) string { return filepath.Join(c.Dir, id.Hash) }

// Has reports whether the cache has a file with the right content, and marks the file as used.
func (c Cache) Has(id ID) bool {
	file, err := os.Open(c.Path(id))
	if err != nil {
		return false
	}
	defer file.Close() //nolint:errcheck // only read

	now := time.Now()
	_ = os.Chtimes(file.Name(), now, now) // at worst the file is trimmed early, and sent again
	return copyChecked(io.Discard, file, id) == nil
}

// Check makes the folder, and returns an error if programs cannot be written to it and executed.
func (c Cache) Check() error {
	return c.write(func(io.Writer) error { return nil }, func(string) error { return nil })
}

// Put stores a file, given as File.Packed returns it. After an error nothing of it remains.
func (c Cache) Put(id ID, packed []byte) error {
	c.trim(time.Now())
	return c.write(func(w io.Writer) error {
		content, err := gzip.NewReader(bytes.NewReader(packed))
		if err != nil {
			return errDamaged
		}
		return copyChecked(w, content, id)
	}, func(partial string) error { return os.Rename(partial, c.Path(id)) })
}

// write fills a partial file and passes its name to finish. It then removes whatever has that name.
func (c Cache) write(fill func(io.Writer) error, finish func(partial string) error) (err error) {
	defer func() {
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
			err = fmt.Errorf("cannot write to the folder %s: %w", c.Dir, pathErr.Err)
		}
	}()

	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(c.Dir, partialPrefix)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) //nolint:errcheck // it may have been renamed

	if err := errors.Join(fill(file), file.Chmod(0o700), file.Close()); err != nil {
		return err
	}
	if _, err := exec.LookPath(file.Name()); err != nil {
		return fmt.Errorf("programs in the folder %s cannot be executed: its file system is mounted noexec", c.Dir)
	}
	return finish(file.Name())
}

var errDamaged = errors.New("the file has arrived damaged: its hash is wrong")

// copyChecked copies the content of a file, and returns errDamaged if it does not match id.
func copyChecked(w io.Writer, content io.Reader, id ID) error {
	hash := sha256.New()
	_, err := io.Copy(io.MultiWriter(hash, w), io.LimitReader(content, id.Size+1))
	if _, ofDisk := errors.AsType[*fs.PathError](err); ofDisk {
		return err
	}
	if err != nil || hex.EncodeToString(hash.Sum(nil)) != id.Hash {
		return errDamaged
	}
	return nil
}

// trim removes the files that have not been used for long, and those that a killed process has left.
func (c Cache) trim(now time.Time) {
	entries, _ := os.ReadDir(c.Dir)
	var files []fs.FileInfo
	for _, entry := range entries {
		ours := strings.HasPrefix(entry.Name(), partialPrefix) || ID{Hash: entry.Name(), Size: 1}.Check() == nil
		if info, err := entry.Info(); ours && err == nil && info.Mode().IsRegular() {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })

	var total int64
	for _, file := range files {
		total += file.Size()
		age := now.Sub(file.ModTime())
		if age > recentlyUsed && (age > keptFor || total > keptBytes || strings.HasPrefix(file.Name(), partialPrefix)) {
			_ = os.Remove(filepath.Join(c.Dir, file.Name())) // the next Put tries again
		}
	}
}
