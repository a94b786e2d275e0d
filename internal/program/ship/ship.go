// Package ship has the files that another machine needs to be a member of a program run, and the
// cache in which that machine keeps them.
//
//	program, err := ship.ReadProgram(path) // at home
//	err = cache.Put(program.ID, packed)    // on the other machine
//
// A member needs two files. The program is the woven executable. The agent is the distgear command
// that has built it, and so fits its runtime. They travel apart, since only the program changes with
// each build.
//
// # Guarantees
//
// A file enters a cache whole and with the right hash, or not at all. Any number of processes may
// share a cache.
package ship

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/distgear/distgear/internal/bytesize"
	"github.com/distgear/distgear/internal/program/bundle"
)

// MaxSize is the greatest size of a file, in bytes.
const MaxSize = 512 << 20

// An ID identifies the content of a file.
type ID struct {
	Hash string `json:"hash"` // SHA-256, in hexadecimal
	Size int64  `json:"size"` // bytes
}

// Check returns an error if an ID from another machine is malformed. The hash becomes a file's name.
func (id ID) Check() error {
	if len(id.Hash) != 2*sha256.Size || strings.Trim(id.Hash, "0123456789abcdef") != "" {
		return fmt.Errorf("%.80q is no hash of a file", id.Hash)
	}
	if id.Size <= 0 || id.Size > MaxSize {
		return fmt.Errorf("a file of %s cannot be sent: the limit is %s", bytesize.Format(id.Size), bytesize.Format(MaxSize))
	}
	return nil
}

// A File is an executable that is to be sent.
type File struct {
	ID

	// Packed returns the content in the format of gzip, which a machine can unpack without the
	// agent. The first call does the work, and is not made if all machines have the file.
	Packed func() []byte
}

// New returns the file with the given content.
func New(content []byte) *File {
	hash := sha256.Sum256(content)
	return &File{ID: ID{Hash: hex.EncodeToString(hash[:]), Size: int64(len(content))}, Packed: sync.OnceValue(func() []byte {
		// Higher levels take twice as long, and save a twentieth of the bytes.
		const level = 4

		var packed bytes.Buffer
		w, _ := gzip.NewWriterLevel(&packed, level) // the level is valid, and a buffer takes all
		_, _ = w.Write(content)
		_ = w.Close()
		return packed.Bytes()
	})}
}

// ReadProgram returns the executable at path.
func ReadProgram(path string) (*File, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	file := New(content)
	return file, file.Check()
}

// ReadAgent returns this executable, without its symbols. A built program has the same bytes as its
// agent, so the hash is the same in both.
func ReadAgent() (*File, error) {
	self, err := os.Open("/proc/self/exe")
	if err != nil {
		return nil, err
	}
	defer self.Close() //nolint:errcheck // only read

	loaded := bundle.LoadedPart(self)
	content := make([]byte, loaded.Size())
	if _, err := io.ReadFull(loaded, content); err != nil {
		return nil, err
	}
	return New(content), nil
}
