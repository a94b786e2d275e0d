package hubdir

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"github.com/distgear/distgear/internal/net/broker"
)

// File is a file of a sealed directory.
type File struct {
	Name   string `json:"name"`
	Size   int64  `json:"size"`
	SHA256 string `json:"sha256,omitempty"` // a hub that stops has no time for it
}

// listFiles lists the files of a store, and commits them to disk: after a power loss they must be
// as the list says.
func listFiles(dir string, checksums bool) ([]File, error) {
	names, err := broker.StoredFiles(dir)
	if err != nil {
		return nil, err
	}

	files := make([]File, len(names))
	paths := map[string]bool{} // the files, and the folders above them
	for i, name := range names {
		if files[i], err = describeFile(dir, name, checksums); err != nil {
			return nil, err
		}
		for p := filepath.FromSlash(name); p != "."; p = filepath.Dir(p) {
			paths[p] = true
		}
	}

	for p := range paths {
		if err := Sync(filepath.Join(dir, p)); err != nil {
			return nil, err
		}
	}
	return files, nil
}

func describeFile(dir, name string, checksum bool) (File, error) {
	f, err := os.Open(filepath.Join(dir, filepath.FromSlash(name)))
	if err != nil {
		return File{}, err
	}
	defer func() { _ = f.Close() }() // it was only read

	info, err := f.Stat()
	if err != nil {
		return File{}, err
	}
	file := File{Name: name, Size: info.Size()}
	if checksum {
		sum := sha256.New()
		_, err = io.Copy(sum, f)
		file.SHA256 = hex.EncodeToString(sum.Sum(nil))
	}
	return file, err
}

// compareFiles returns the first difference between a store and the list of its files.
func compareFiles(dir string, want []File) (difference, err error) {
	names, err := broker.StoredFiles(dir)
	if err != nil {
		return nil, err
	}
	unlisted := map[string]bool{}
	for _, name := range names {
		unlisted[name] = true
	}

	for _, w := range want {
		if !unlisted[w.Name] {
			return fmt.Errorf("%s is missing", w.Name), nil
		}
		delete(unlisted, w.Name)

		got, err := describeFile(dir, w.Name, w.SHA256 != "")
		switch {
		case err != nil:
			return nil, err
		case got.Size != w.Size:
			return fmt.Errorf("%s has %d bytes, not %d", w.Name, got.Size, w.Size), nil
		case got.SHA256 != w.SHA256:
			return fmt.Errorf("%s has a wrong checksum", w.Name), nil
		}
	}

	for _, name := range names {
		if unlisted[name] {
			return fmt.Errorf("%s does not belong to it: it was copied into a directory that was not empty", name), nil
		}
	}
	return nil, nil
}

// Sync commits a file or a directory to disk.
func Sync(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}

	mode := os.O_RDWR
	if info.IsDir() {
		if runtime.GOOS == "windows" { // it cannot sync directories
			return nil
		}
		mode = os.O_RDONLY
	}

	f, err := os.OpenFile(path, mode, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
