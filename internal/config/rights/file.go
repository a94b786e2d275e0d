package rights

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"
)

const (
	// CheckEvery is the time after which a File is read again. It compares contents, because a
	// copied or mounted file need not have a new time of modification.
	CheckEvery = time.Second

	maxFile = 4 << 20 // bytes
)

// A File follows the changes of a rights file. It is safe for concurrent use, and needs no closing.
type File struct {
	path string
	log  *slog.Logger

	mu        sync.Mutex
	table     *Table
	checkedAt time.Time
	contents  []byte // of table
	lastFault string
	loggedAt  time.Time
}

// Open reads a file. Later changes and faults are reported to log; nil means slog.Default.
func Open(path string, log *slog.Logger) (*File, error) {
	absolute, err := filepath.Abs(path)
	f := &File{path: absolute, log: cmp.Or(log, slog.Default())}
	if err == nil {
		_, err = f.load()
	}
	if err != nil {
		return nil, fmt.Errorf("the rights file %s: %w", path, err)
	}
	return f, nil
}

// Table returns the last contents that had no fault. It returns another pointer after each change,
// and nil for a nil File.
func (f *File) Table() *Table {
	if f == nil {
		return nil
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.checkedAt) >= CheckEvery {
		f.reload()
	}
	return f.table
}

func (f *File) reload() {
	switch changed, err := f.load(); {
	case err != nil && (err.Error() != f.lastFault || time.Since(f.loggedAt) >= time.Minute):
		f.lastFault, f.loggedAt = err.Error(), time.Now()
		f.log.Error("the rights file is invalid; the previous rights remain in force", "file", f.path, "error", err)
	case changed:
		f.lastFault = ""
		f.log.Info("the rights file has changed", "file", f.path)
	}
}

func (f *File) load() (changed bool, err error) {
	defer func() { f.checkedAt = time.Now() }()
	contents, err := readBounded(f.path)
	if err != nil || f.table != nil && bytes.Equal(contents, f.contents) {
		return false, err
	}

	table, err := Parse(contents)
	if err == nil {
		f.table, f.contents, table.version = table, contents, sha256.Sum256(contents)
	}
	return err == nil, err
}

func readBounded(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // it was only read

	contents, err := io.ReadAll(io.LimitReader(file, maxFile+1))
	if len(contents) > maxFile {
		err = errors.New("it is larger than 4 MiB")
	}
	return contents, err
}
