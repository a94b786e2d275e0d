package filetree

import (
	"archive/tar"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// ErrNewer is the error of Unpack if it has kept files that are newer than those in the stream. It has copied all others.
var ErrNewer = errors.New("a newer file is not replaced")

// Copied counts the files that Unpack has written.
type Copied struct{ Files, Bytes int64 }

// Unpack writes the files of a stream into dir, which it makes if necessary. If paths are given, the stream may
// have only what List finds under them.
func Unpack(r io.Reader, dir string, paths []string) (copied Copied, err error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return copied, err
	}

	wanted := map[string]bool{".": len(paths) == 0}
	for _, path := range paths {
		wanted[NameOf(path)] = true
	}

	var newer []string
	written := map[string]string{} // paths, by their names in lower case
	for archive := tar.NewReader(r); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return copied, describeNewer(newer)
		} else if err != nil {
			return copied, err
		}

		name := filepath.Clean(filepath.FromSlash(header.Name))
		if !isWanted(name, wanted) {
			return copied, fmt.Errorf("the other machine has sent %q, which was not asked for", name)
		}

		// The stream makes no links, so one on the way is the user's own, as to a larger disk.
		path, folded := filepath.Join(dir, name), strings.ToLower(name)
		switch present, statErr := os.Stat(path); {
		case header.Typeflag == tar.TypeDir:
			err = os.MkdirAll(path, header.FileInfo().Mode().Perm()|0o700)
		case statErr == nil && isAt(present, written[folded]):
			err = fmt.Errorf("%s and %s are one file here, since the file system ignores case", written[folded], path)
		case statErr == nil && present.ModTime().After(header.ModTime):
			newer = append(newer, path)
		default:
			written[folded], err = path, replaceFile(path, header, archive)
			copied.Files, copied.Bytes = copied.Files+1, copied.Bytes+header.Size
		}
		if ofDisk, ok := errors.AsType[*fs.PathError](err); ok { // it names the partial file
			return copied, fmt.Errorf("cannot write %s: %w", path, ofDisk.Err)
		} else if err != nil {
			return copied, err
		}
	}
}

func isAt(file fs.FileInfo, path string) bool {
	other, err := os.Stat(path)
	return err == nil && os.SameFile(file, other)
}

func isWanted(name string, wanted map[string]bool) bool {
	if !filepath.IsLocal(name) {
		return false
	}
	for !wanted[name] && name != "." {
		name = filepath.Dir(name)
	}
	return wanted[name]
}

func describeNewer(paths []string) error {
	switch len(paths) {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("%w: %s", ErrNewer, paths[0])
	}
	return fmt.Errorf("%w: %s and %d more", ErrNewer, paths[0], len(paths)-1)
}

// replaceFile gives the content its name only when all of it has arrived.
func replaceFile(name string, header *tar.Header, content io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return err
	}
	partial := filepath.Join(filepath.Dir(name), ".distgear-partial-"+rand.Text())
	file, err := os.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_EXCL, header.FileInfo().Mode().Perm())
	if err != nil {
		return err
	}
	defer os.Remove(partial) //nolint:errcheck // it is gone unless a step has failed

	_, err = io.Copy(struct{ io.Writer }{file}, content) // the file's ReadFrom would call a broken link a failed write
	if err := cmp.Or(err, file.Close(), os.Chtimes(partial, time.Time{}, header.ModTime)); err != nil {
		return err
	}
	return os.Rename(partial, name)
}
