package ship

import (
	"bytes"
	"context"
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

// ChooseBase returns the hash of the first of the files that the cache has, or "" if it has none.
func (c Cache) ChooseBase(bases []ID) string {
	if i := slices.IndexFunc(bases, c.Has); i >= 0 {
		return bases[i].Hash
	}
	return ""
}

// Check makes the folder, and returns an error if programs cannot be written to it and executed.
func (c Cache) Check() error {
	return c.write(func(io.Writer) error { return nil }, c.checkExecutable)
}

// Put stores a file, given as File.Packed returns it for the base. After an error nothing of it remains.
func (c Cache) Put(id ID, base string, packed []byte) error {
	var earlier io.ReaderAt = bytes.NewReader(nil)
	if base != "" {
		file, err := os.Open(c.Path(ID{Hash: base}))
		if err != nil {
			return fmt.Errorf("an earlier build has vanished during the transfer: %w", err)
		}
		defer file.Close() //nolint:errcheck // only read
		earlier = file
	}

	c.trim(time.Now())
	fill := func(w io.Writer) error { return copyChecked(w, unpack(packed, earlier), id) }
	return c.write(fill, func(partial string) error {
		if err := c.checkExecutable(partial); err != nil {
			return err
		}
		return c.publish(partial, id)
	})
}

// publish gives a whole file its name, unless the cache has got it meanwhile. Machines may share the folder,
// and NFS does not keep a replaced file for another machine that runs it.
func (c Cache) publish(partial string, id ID) error {
	if linked := os.Link(partial, c.Path(id)) == nil; linked || c.Has(id) {
		return nil
	}
	return os.Rename(partial, c.Path(id)) // the file there is damaged, or the file system has no links
}

// KeepInUse marks files of a cache as used until ctx ends, so that no machine with the same folder trims
// them while they run.
func KeepInUse(ctx context.Context, paths ...string) {
	ticker := time.NewTicker(recentlyUsed / 2)
	defer ticker.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case now := <-ticker.C:
			for _, path := range paths {
				_ = os.Chtimes(path, now, now) // the next tick tries again
			}
		}
	}
}

func (c Cache) checkExecutable(path string) error {
	if _, err := exec.LookPath(path); err != nil {
		return fmt.Errorf("programs in the directory %s cannot be executed: its file system is mounted noexec", c.Dir)
	}
	return nil
}

// write fills a partial file and passes its name to finish. It then removes whatever has that name.
func (c Cache) write(fill func(io.Writer) error, finish func(partial string) error) (err error) {
	defer func() {
		if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
			err = fmt.Errorf("cannot write to the directory %s: %w", c.Dir, pathErr.Err)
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

// files returns the cache's own files, whole or partial. The one that was used last comes first.
func (c Cache) files() (files []fs.FileInfo) {
	entries, _ := os.ReadDir(c.Dir)
	for _, entry := range entries {
		ours := strings.HasPrefix(entry.Name(), partialPrefix) || ID{Hash: entry.Name(), Size: 1}.Check() == nil
		if info, err := entry.Info(); ours && err == nil && info.Mode().IsRegular() {
			files = append(files, info)
		}
	}
	slices.SortFunc(files, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })
	return files
}

// trim removes the files that have not been used for long, and those that a killed process has left.
func (c Cache) trim(now time.Time) {
	var total int64
	for _, file := range c.files() {
		total += file.Size()
		age := now.Sub(file.ModTime())
		if age > recentlyUsed && (age > keptFor || total > keptBytes || strings.HasPrefix(file.Name(), partialPrefix)) {
			_ = os.Remove(filepath.Join(c.Dir, file.Name())) // the next Put tries again
		}
	}
}
