package proto

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine"
)

// An entry is what a session sends to the ledger, and what the ledger's log contains:
//
//	entry = version ops|resend session(8 bytes) stamp ack first op* [trailer]
//	      | version open session(8 bytes) stamp ttl name [1]          the 1 says KnowsFull, and is not stored
//	      | version expire|quiet session(8 bytes)
//	      | version members no-session(8 bytes) decisions
//	      | version clock no-session(8 bytes) stamp
//	      | version cluster no-session(8 bytes) extension
//	      | version read session(8 bytes) stamp open op               never in the log
//	op    = verb handle req a b key val
//
// Integers are uvarints unless a size is given. Key, val and name are a uvarint length and as many bytes.

// Version is the first byte of every entry and frame.
const Version = 1

// ErrMalformed is the error for bytes that are no entry or frame.
var ErrMalformed = errors.New("ledger: malformed message")

// EntryType is the second byte of an entry.
type EntryType uint8

// The types of entries. Sessions may send EntryOps, EntryOpen, EntryExpire, EntryResend and EntryRead; only the writer's
// hub appends the others.
const (
	EntryOps     EntryType = 1 + iota // operations of a session; without any it renews the session
	EntryOpen                         // a session begins
	EntryExpire                       // a session is over: it ended itself, or was silent for too long
	EntryResend                       // like EntryOps, and asks for all outputs again that the session has not acknowledged
	EntryMembers                      // membership decisions of the writer's hub
	EntryQuiet                        // a session that works for executors is silent, and its tasks go to others
	EntryClock                        // the wall clock of the writer's hub
	EntryRead                         // while the hub's disk is full: asks for what the log contains; a VerbOpen names the object, and a ReadOnly operation follows
	EntryCluster                      // the cluster's level, and the beginning of a term
)

// NoSession is the session of entries that belong to none.
const NoSession machine.Session = 1

// Entry is the head of an entry. Next returns the operations that follow it.
type Entry struct {
	Type    EntryType
	Session machine.Session
	Stamp   uint64 // time of sending by the session's own clock, which frames echo; EntryClock: ms since 1970; EntryRead: number of the question
	Ack     uint64 // number of the last output that the session has handled
	First   uint64 // number of the first operation
	TTL     uint64 // EntryOpen: time to live, ms
	Name    []byte // EntryOpen: name of the node

	KnowsFull bool // EntryOpen: the node understands Frame.Full, even as the first answer to this entry

	Decisions []byte // EntryMembers: members.Decisions as JSON

	ops []byte // encoded operations that Next has not returned; EntryCluster: the extension
}

// TTL returns an entry's time to live. It is at most a day.
func TTL(ms uint64) time.Duration { return time.Duration(min(ms, 86_400_000)) * time.Millisecond }

// AppendEntry appends the head of an entry.
func AppendEntry(b []byte, e *Entry) []byte {
	b = append(b, Version, byte(e.Type))
	b = binary.LittleEndian.AppendUint64(b, uint64(e.Session))

	switch e.Type {
	case EntryOps, EntryResend:
		b = binary.AppendUvarint(b, e.Stamp)
		b = binary.AppendUvarint(b, e.Ack)
		b = binary.AppendUvarint(b, e.First)
	case EntryOpen:
		b = binary.AppendUvarint(b, e.Stamp)
		b = binary.AppendUvarint(b, e.TTL)
		b = binenc.AppendBytes(b, e.Name)
		if e.KnowsFull {
			b = append(b, 1)
		}
	case EntryMembers:
		b = append(b, e.Decisions...)
	case EntryClock, EntryRead:
		b = binary.AppendUvarint(b, e.Stamp)
	}
	return b
}

// ParseEntry parses the head of an entry. Next returns the operations.
func ParseEntry(b []byte) (e Entry, err error) {
	if len(b) < 10 || b[0] != Version {
		return e, ErrMalformed
	}
	e.Type = EntryType(b[1])
	e.Session = machine.Session(binary.LittleEndian.Uint64(b[2:]))

	r := binenc.NewReader(b[10:])
	switch e.Type {
	case EntryOps, EntryResend:
		e.Stamp, e.Ack, e.First = r.Uvarint(), r.Uvarint(), r.Uvarint()
		e.ops = r.Rest()
	case EntryOpen:
		e.Stamp, e.TTL, e.Name = r.Uvarint(), r.Uvarint(), r.Bytes()
		e.KnowsFull = len(r.Rest()) > 0
	case EntryExpire, EntryQuiet:
	case EntryClock:
		e.Stamp = r.Uvarint()
	case EntryRead:
		e.Stamp = r.Uvarint()
		e.ops = r.Rest()
	case EntryCluster:
		e.ops = r.Rest()
	case EntryMembers:
		e.Decisions = r.Rest()
	default:
		r.Fail()
	}

	if r.Bad() || e.Session == 0 {
		return e, ErrMalformed
	}
	return e, nil
}

// EntryWithOps returns an entry that has nothing but encoded operations, which Next returns.
func EntryWithOps(ops []byte) Entry { return Entry{ops: ops} }

// Next parses the next operation into o. It returns false at the end, at a trailer, and at a malformed operation.
func (e *Entry) Next(o *Op) bool {
	if len(e.ops) == 0 {
		return false
	}

	r := binenc.NewReader(e.ops)
	*o = Op{Verb: Verb(r.Byte()), Handle: r.Uvarint(), Req: r.Uvarint(), A: r.Uvarint(), B: r.Uvarint()}
	o.Key, o.Val = r.Bytes(), r.Bytes()
	e.ops = r.Rest()
	return !r.Bad()
}

// Empty reports whether no operation follows.
func (e *Entry) Empty() bool { return len(e.ops) == 0 }
