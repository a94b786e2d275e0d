package jobs

import (
	"bufio"
	"io"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/program/sshconn"
)

// The kinds of frames between the user's command and a clerk. A job may be of an earlier release than the command,
// so these keep their numbers, and a receiver ignores a kind that it does not know.
const (
	kindRequest  = sshconn.FirstOwnKind + iota // to the clerk, first: a request, as JSON
	kindData                                   // both ways: the next bytes of a long value; none at its end
	kindStdout                                 // from the clerk: the next bytes of the job's standard output
	kindStderr                                 // likewise; it is kindStdout plus the stream
	kindPosition                               // from the clerk: the position at which the output begins, as JSON
	kindStatus                                 // from the clerk: a Status, as JSON
	kindNote                                   // from the clerk: a line for the user
	kindFinished                               // from the clerk: the request, or a step of it, has succeeded
)

// An operation is what a request asks for.
type operation string

const (
	opStart  operation = "start"
	opList   operation = "list"
	opStatus operation = "status"
	opFollow operation = "follow"
	opStop   operation = "stop"
	opRemove operation = "remove"
	opAdd    operation = "add"
	opFetch  operation = "fetch"
)

// A request goes to a clerk, which passes some on to the keeper. Fields may only be added.
type request struct {
	Op   operation `json:"op"`
	Name string    `json:"name,omitempty"`
	ID   string    `json:"id,omitempty"` // empty means whichever job has the name

	From position `json:"from"`           // opFollow
	Tail *int     `json:"tail,omitempty"` // opFollow: begin so many lines before the end instead

	KillAfter time.Duration `json:"killAfter,omitempty"` // opStop
	Hosts     []string      `json:"hosts,omitempty"`     // opAdd
	Paths     []string      `json:"paths,omitempty"`     // opFetch
}

// A stream is 0 for standard output, and 1 for standard error.
type stream int

const streams stream = 2

// A position is a number of bytes for each stream.
type position [streams]int64

// writeData sends what fill writes as one long value. If fill fails, the value gets no end, so the receiver cannot
// take a part for the whole.
func writeData(send func(sshconn.Kind, []byte) error, fill func(io.Writer) error) error {
	w := bufio.NewWriterSize(dataWriter(send), sshconn.PieceSize)
	if err := fill(w); err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return err
	}
	return send(kindData, nil)
}

type dataWriter func(sshconn.Kind, []byte) error

// Write implements io.Writer.
func (send dataWriter) Write(b []byte) (n int, err error) {
	for piece := range slices.Chunk(b, sshconn.PieceSize) {
		if err := send(kindData, piece); err != nil {
			return n, err
		}
		n += len(piece)
	}
	return n, nil
}

// readData passes a long value to use, and then reads it to its end. receive must not return io.EOF.
func readData(receive func() (sshconn.Kind, []byte, error), use func(io.Reader) error) error {
	r := &dataReader{receive: receive}
	if err := use(r); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, r)
	return err
}

type dataReader struct {
	receive  func() (sshconn.Kind, []byte, error)
	rest     []byte
	hasEnded bool
}

// Read implements io.Reader.
func (r *dataReader) Read(b []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.hasEnded {
			return 0, io.EOF
		}
		k, data, err := r.receive()
		if err != nil {
			return 0, err
		}
		if k == kindData {
			r.rest, r.hasEnded = data, len(data) == 0
		}
	}

	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
