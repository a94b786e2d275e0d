// Package ship has the files that another machine needs to be a member of a program run, and the
// cache in which that machine keeps them.
//
//	program, err := ship.ReadProgram(path)    // at home
//	program.KeepIn(history)
//	base := cache.ChooseBase(program.Bases)   // on the other machine
//	packed := program.Packed(base)            // at home
//	err = cache.Put(program.ID, base, packed) // on the other machine
//
// A member needs two files. The program is the woven executable. The agent is the distgear command
// that has built it, and so fits its runtime. They travel apart, since only the program changes with
// each build. A base is an earlier build that both machines have, so that only the difference is sent.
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

	"github.com/distgear/distgear/internal/base/bytesize"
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
		return fmt.Errorf("%.80q is not the hash of a file", id.Hash)
	}
	if id.Size <= 0 || id.Size > MaxSize {
		return fmt.Errorf("a file of %s cannot be sent: the limit is %s", bytesize.Format(id.Size), bytesize.Format(MaxSize))
	}
	return nil
}

// A File is an executable that is to be sent. Any goroutine may pack it.
type File struct {
	ID

	Bases []ID // the most promising first; see KeepIn

	content []byte
	history Cache // has the Bases

	mu      sync.Mutex
	packed  map[string][]byte // by the hash of the base
	gzipped []byte
}

// New returns the file with the given content.
func New(content []byte) *File {
	hash := sha256.Sum256(content)
	return &File{ID: ID{Hash: hex.EncodeToString(hash[:]), Size: int64(len(content))}, content: content, packed: map[string][]byte{}}
}

// Packed returns what Cache.Put needs on a machine that has the base with the given hash. An empty
// hash means no base. All calls for one base return the same bytes, so a transfer can be resumed.
func (f *File) Packed(base string) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.packed[base] == nil {
		f.packed[base] = pack(f.content, f.readBase(base))
	}
	return f.packed[base]
}

// Gzipped returns the content in the format of gzip, which a machine can unpack without the agent.
func (f *File) Gzipped() []byte {
	// Higher levels take twice as long, and save a twentieth of the bytes.
	const level = 4

	f.mu.Lock()
	defer f.mu.Unlock()

	if f.gzipped == nil {
		var gzipped bytes.Buffer
		w, _ := gzip.NewWriterLevel(&gzipped, level) // the level is valid, and a buffer takes all
		_, _ = w.Write(f.content)
		_ = w.Close()
		f.gzipped = gzipped.Bytes()
	}
	return f.gzipped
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
func ReadAgent() (*File, error) { return ReadAgentAt("/proc/self/exe") }

// ReadAgentAt is ReadAgent for the distgear command at path, which is an executable of Linux.
func ReadAgentAt(path string) (*File, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // only read

	loaded := LoadedPart(file)
	content := make([]byte, loaded.Size())
	if _, err := io.ReadFull(loaded, content); err != nil {
		return nil, err
	}
	return New(content), nil
}
