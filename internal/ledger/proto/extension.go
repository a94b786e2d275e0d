package proto

import (
	"bytes"
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
)

// New fields of entries, frames and snapshots go into an extension (see binenc.AppendField), whose
// unknown fields a reader skips. A field that replicas must not skip also needs a Level.
//
// In an entry the extension follows the operations, and in a frame the outputs:
//
//	trailer = 0xff 0 0 0 0 length+1 extension
//
// That is the beginning of an operation or an output whose key is longer than what is left. So Next
// ends there, also in the releases that know no extension.

// The tags of all extensions.
const (
	TagLevel       = 1 + iota // EntryCluster, snapshots: the cluster's Level
	TagTermBegan              // EntryCluster, snapshots: when the writer's term began, in ms since 1970
	TagStored                 // entries of a session: the highest Stamp that the session knows to be in the log
	_                         // was used in frames only
	_                         // likewise
	TagRoom                   // EntryCluster, snapshots: a Room
	TagKinds                  // snapshots: the kinds that members have ever handled, each with its length
	TagSizes                  // snapshots: an object's name, and the sessions that have asked for less than its size, each with its size
	TagCheck                  // EntryCluster: a Check
	TagPanic                  // EntryCluster: a Panic
	TagPark                   // EntryCluster: the quarantine whose task is to be parked
	TagLift                   // EntryCluster: the quarantine that an operator lifts
	TagQuarantines            // snapshots: the quarantines, and the sessions that wait for frozen objects
)

var trailerMark = []byte{0xff, 0, 0, 0, 0}

// AppendTrailer ends an entry with operations, or a frame that is not Full, with an extension.
func AppendTrailer(b, extension []byte) []byte {
	b = binary.AppendUvarint(append(b, trailerMark...), uint64(len(extension))+1)
	return append(b, extension...)
}

// Extension returns the entry's extension, or nil. It reads past all operations, without consuming
// them.
func (e *Entry) Extension() []byte {
	if e.Type == EntryCluster {
		return e.ops
	}

	rest := Entry{ops: e.ops}
	for op := new(Op); ; {
		if at := rest.ops; !rest.Next(op) {
			return parseTrailer(at)
		}
	}
}

// Extension returns the frame's extension, or nil. It reads past all outputs, without consuming
// them.
func (f *Frame) Extension() []byte {
	rest := Frame{outputs: f.outputs}
	for output := new(Output); ; {
		if at := rest.outputs; !rest.Next(output) {
			return parseTrailer(at)
		}
	}
}

func parseTrailer(b []byte) (extension []byte) {
	b, marked := bytes.CutPrefix(b, trailerMark)
	r := binenc.NewReader(b)
	if length := r.Uvarint(); !marked || length != uint64(len(r.Rest()))+1 {
		return nil
	}
	return r.Rest()
}
