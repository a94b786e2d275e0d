// Package wire defines the format of messages between endpoints. Messages are built by appending and
// parsed in place.
//
// A message is a header (the version, and the life and name of its source) followed by frames:
//
//	message = version(1 byte) life(8 bytes, little endian) length(1 byte) name frame*
//	frame   = type(1 byte) …   see the Append functions
//	kind, key, input = uvarint length, bytes
//
// Integers are unsigned LEB128 (encoding/binary's uvarint) unless stated otherwise. Nothing in the
// format depends on Go.
//
// # Guarantees
//
// Parsing never panics, and allocates only for the Error of a report: all byte slices point into the
// message. A malformed message yields the frames before the fault, and then ErrMalformed.
//
// # Files
//
//	wire.go    frames and their encoding
//	parse.go   decoding
//	undo.go    the input of an undo command
//	trace.go   the trace context of a command
//	progress.go  the progress of a command, and the value that it goes on from
//	ticket.go  the key of a command, and its leave under limits
//	direct.go  frames that begin and end a direct connection
//	ref.go     references to large payloads
//	keys.go    keys of a step's commands
//	limits.go  limits that both sides share
package wire

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/distgear/distgear/internal/base/binenc"
)

// Version is the first byte of every message. A receiver drops messages of another version, and logs
// that once.
const Version = 1

// ErrMalformed is returned for bytes that are not a valid message.
var ErrMalformed = errors.New("wire: malformed message")

// Outcome is how a command ended. The zero value is Unknown.
type Outcome uint8

// The outcomes; see docs/reference/library/outcomes.md.
const (
	Unknown  Outcome = iota // nobody confirmed anything
	OK                      // it ran and returned a result
	Clean                   // it ran, failed, and says that it changed nothing
	Dirty                   // it ran, failed, and may have had effects
	NeverRan                // it did not start and will not
)

// Type is a frame's first byte.
type Type uint8

// The frame types.
const (
	TCommand Type = 1 + iota // a command in a slot
	TSend                    // a command that wants no report
	TReport                  // the outcome of a command
	TCancel                  // ask the command in a slot to stop
	TAsk                     // ask for the outcome of a slot
	TCredit                  // the number of sends accepted so far
	THello                   // the source was cut off: ask it for missing reports
)

// Flags holds the flags of a command.
type Flags uint8

// The flags. The unexported ones mark the optional fields that follow.
const (
	hasKey Flags = 1 << iota
	hasAttempt
	hasStart
	hasRun
	Undo   // run the kind's undo; Input is an UndoInput
	Nested // the command is a step of a plan: its key names the parent
	Event  // the kind is an event: the command starts, or has started, a run
	hasOwner
)

// Command is a request for an endpoint to run a handler.
type Command struct {
	Kind    string
	Key     string // idempotency key; empty for a plain call
	Flags   Flags  // Undo, Nested, Event
	Attempt uint32 // counted from 1; zero reads as 1
	Start   int64  // deadline for starting, in hub time (ms since 1970); zero: none
	Run     uint32 // time limit for running, in ms; zero: none
	Input   []byte
	Owner   Owner  // of a step of a durable run
	Trace   string // trace context, as package observe defines it; empty: none

	// Resumed is the last value that an earlier attempt has reported as its progress; empty: none. A send has none.
	Resumed string

	Ticket Ticket // for the limits of its kind; empty: none
}

// StartReserved is the Start of a raised event whose ID the raiser has chosen. The destination reserves the ID
// before it begins the run. The flags are all taken, and as a deadline this never comes.
const StartReserved = math.MaxInt64

// NeedsReservation reports whether c is a raised event with StartReserved.
func (c *Command) NeedsReservation() bool {
	return c.Start == StartReserved && c.Flags&(Event|Nested|Undo) == Event
}

// The flags of an Error.
const (
	Permanent   = 1 << iota // retrying is useless
	Refused                 // the command never ran; a retry may succeed soon
	Cancelled               // the command was cancelled
	Moved                   // set by the sender: the node did not finish, so it runs again
	Left                    // the node has stopped the command of a durable run, because it leaves in order
	Deposited               // with Unknown: if the command has run at all, the ledger has its outcome
	Expired                 // set by the sender: the step's Backoff.Total allows no further attempt
	HasProgress             // the last element of Chain is the attempt's last progress: see WithProgress
)

// Owner identifies the owner of the durable run that sent a command. It is zero if the run is not
// durable.
type Owner struct {
	Epoch  uint64 // of the run's owner; a destination refuses epochs below the highest it has seen
	Run    uint32 // length of the run's ID, which is a prefix of Key
	Number uint32 // of the attempt within its plan; repeated by a command that attaches
	Attach bool   // run nothing, only report that attempt's outcome; Start is when it was sent
}

// Report is the outcome of a command.
type Report struct {
	Outcome Outcome
	Over    bool   // no attempt of the command can be running any more
	Late    bool   // set by the receiver: the command was reported as Unknown before
	Payload []byte // the result when OK
	Error   *Error // what went wrong otherwise; nil when nothing is known
}

// Message returns the message of the report's error, or "" if it has none.
func (r *Report) Message() string {
	if r.Error == nil {
		return ""
	}
	return r.Error.Message
}

// Error is an error that crosses the wire.
type Error struct {
	Message string
	Stack   string   // of a panic; empty otherwise
	Chain   []string // identities of the errors it wraps, outermost first
	Flags   uint8    // Permanent, and others that this package does not interpret
	AfterMS uint32   // the handler asks for no retry within this time
}

// Frame is one parsed frame. Its byte slices point into the message.
type Frame struct {
	Type    Type
	Slot    uint32
	Gen     uint64 // of the slot; the number of a send; the count of a credit
	Flags   Flags
	Kind    []byte
	Key     []byte
	Attempt uint32
	Start   int64
	Run     uint32
	Input   []byte
	Owner   Owner
	Trace   []byte
	Resumed []byte
	Ticket  []byte
	Report  Report
}

// AppendHeader starts a message from the endpoint with that life and name.
// The name may have at most 255 bytes.
func AppendHeader(b []byte, life uint64, name string) []byte {
	b = append(b, Version)
	b = binary.LittleEndian.AppendUint64(b, life)

	if len(name) > 255 {
		name = name[:255]
	}
	return append(append(b, byte(len(name))), name...)
}

// AppendCommand appends a command for a slot:
//
//	TCommand slot gen flags kind [key] [attempt] [start: 8 bytes] [run]
//	[epoch, bytes of the run's id, number*2 + attach] input
func AppendCommand(b []byte, slot uint32, gen uint64, c *Command) []byte {
	if c.Ticket != "" {
		b = appendTicket(b, c.Ticket)
	}
	if c.Resumed != "" {
		b = appendResumed(b, c.Resumed)
	}
	if c.Trace != "" {
		b = appendTrace(b, c.Trace)
	}

	b = append(b, byte(TCommand))
	b = binary.AppendUvarint(b, uint64(slot))
	b = binary.AppendUvarint(b, gen)
	return appendBody(b, c)
}

// AppendSend appends a one-way command, the n-th from its source to its
// destination: TSend n flags kind … input.
func AppendSend(b []byte, n uint64, c *Command) []byte {
	if c.Ticket != "" {
		b = appendTicket(b, c.Ticket)
	}
	if c.Trace != "" {
		b = appendTrace(b, c.Trace)
	}
	return appendBody(binary.AppendUvarint(append(b, byte(TSend)), n), c)
}

func appendBody(b []byte, c *Command) []byte {
	f := c.Flags & (Undo | Nested | Event)
	if c.Key != "" {
		f |= hasKey
	}
	if c.Attempt > 1 {
		f |= hasAttempt
	}
	if c.Start != 0 {
		f |= hasStart
	}
	if c.Run != 0 {
		f |= hasRun
	}
	if c.Owner.Epoch != 0 {
		f |= hasOwner
	}

	b = append(b, byte(f))
	b = binenc.AppendBytes(b, c.Kind)
	if f&hasKey != 0 {
		b = binenc.AppendBytes(b, c.Key)
	}
	if f&hasAttempt != 0 {
		b = binary.AppendUvarint(b, uint64(c.Attempt))
	}
	if f&hasStart != 0 {
		b = binary.LittleEndian.AppendUint64(b, uint64(c.Start))
	}
	if f&hasRun != 0 {
		b = binary.AppendUvarint(b, uint64(c.Run))
	}
	if f&hasOwner != 0 {
		b = appendOwner(b, &c.Owner)
	}

	b = binary.AppendUvarint(b, uint64(len(c.Input)))
	return append(b, c.Input...)
}

func appendOwner(b []byte, o *Owner) []byte {
	b = binary.AppendUvarint(b, o.Epoch)
	b = binary.AppendUvarint(b, uint64(o.Run))
	n := uint64(o.Number) << 1
	if o.Attach {
		n |= 1
	}
	return binary.AppendUvarint(b, n)
}

// AppendReport appends the outcome of a slot:
//
//	TReport slot gen outcome|error<<4 payload
//	[message stack flags after count identity*]
func AppendReport(b []byte, slot uint32, gen uint64, r *Report) []byte {
	b = append(b, byte(TReport))
	b = binary.AppendUvarint(b, uint64(slot))
	b = binary.AppendUvarint(b, gen)

	o := byte(r.Outcome)
	if r.Error != nil {
		o |= 1 << 4
	}
	b = append(b, o)
	b = binary.AppendUvarint(b, uint64(len(r.Payload)))
	b = append(b, r.Payload...)
	if r.Error != nil {
		b = AppendError(b, r.Error)
	}
	return b
}

// AppendError appends an error: message stack flags after count identity*.
func AppendError(b []byte, e *Error) []byte {
	b = binenc.AppendBytes(b, e.Message)
	b = binenc.AppendBytes(b, e.Stack)
	b = append(b, e.Flags)
	b = binary.AppendUvarint(b, uint64(e.AfterMS))

	b = binary.AppendUvarint(b, uint64(len(e.Chain)))
	for _, s := range e.Chain {
		b = binenc.AppendBytes(b, s)
	}
	return b
}

// AppendSlot appends a frame that is only about a slot: TCancel or TAsk.
func AppendSlot(b []byte, t Type, slot uint32, gen uint64) []byte {
	b = append(b, byte(t))
	b = binary.AppendUvarint(b, uint64(slot))
	return binary.AppendUvarint(b, gen)
}

// AppendCredit appends a TCredit frame with the number of the last accepted send.
func AppendCredit(b []byte, count uint64) []byte {
	return binary.AppendUvarint(append(b, byte(TCredit)), count)
}

// AppendHello appends a THello frame.
func AppendHello(b []byte) []byte { return append(b, byte(THello)) }

// CommandSize bounds the bytes that AppendCommand or AppendSend will add.
func CommandSize(c *Command) int {
	size := 80 + len(c.Kind) + len(c.Key) + len(c.Input)
	if c.Trace != "" {
		size += 16 + len(c.Trace)
	}
	if c.Resumed != "" {
		size += 16 + len(c.Resumed)
	}
	if c.Ticket != "" {
		size += 16 + len(c.Ticket)
	}
	return size
}
