package witness

// This file asks a copy for looks.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// patience limits one look. A gibibyte takes seconds.
	patience = 5 * time.Minute

	// largestSighting is more than the paths of all places that a copy distinguishes.
	largestSighting = 256 << 20
)

// ErrNotJoined means that a copy has nothing to compare, because it stands by or is still starting.
var ErrNotJoined = errors.New("the copy stands by, or has not joined the others yet")

// A Copy is the launcher's end of the socket of protocol.EnvLooks. Any goroutine may use it. Its methods return when the
// process has answered or ended, or after five minutes.
type Copy struct {
	mu   sync.Mutex
	conn net.Conn
}

// NewCopy takes over the socket.
func NewCopy(conn net.Conn) *Copy { return &Copy{conn: conn} }

// A Look is what a copy has seen.
type Look struct {
	Changes        []Change
	Objects, Bytes uint64        // how much private memory it has compared
	LongestPause   time.Duration // for which it has stopped the program at a time
}

// Begin makes the copy note its private memory as it is now. The notes take memory until End.
func (c *Copy) Begin() (Look, error) { return c.ask(protocol.LookFirst) }

// Compare returns what has changed since the last Begin.
func (c *Copy) Compare() (Look, error) { return c.ask(protocol.LookAgain) }

// End releases the notes.
func (c *Copy) End() { _, _ = c.ask(protocol.LookNoMore) }

// Close closes the socket, which ends a look that is under way.
func (c *Copy) Close() { _ = c.conn.Close() }

func (c *Copy) ask(request byte) (Look, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	answer, err := c.exchange(request)
	if err != nil {
		c.Close() // a late answer must not pass for that of the next request
		return Look{}, fmt.Errorf("the copy has not responded: %w", err)
	}
	r := protocol.Reader{Rest: answer}
	seen := r.Sighting()
	if !seen.HasNotes {
		return Look{}, ErrNotJoined
	}

	look := Look{Objects: seen.Objects, Bytes: seen.Bytes, LongestPause: time.Duration(seen.LongestPause)}
	for _, path := range seen.Changes {
		look.Changes = append(look.Changes, changeOf(path))
	}
	return look, nil
}

func (c *Copy) exchange(request byte) ([]byte, error) {
	if err := c.conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return nil, err
	}
	if _, err := c.conn.Write([]byte{request}); err != nil {
		return nil, err
	}

	var size uint32
	if err := binary.Read(c.conn, binary.LittleEndian, &size); err != nil {
		return nil, err
	}
	if size > largestSighting {
		return nil, fmt.Errorf("its response has %d bytes", size)
	}
	answer := make([]byte, size)
	_, err := io.ReadFull(c.conn, answer)
	return answer, err
}
