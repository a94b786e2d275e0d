package journal

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"

	"github.com/distgear/distgear/internal/machine/runlog"
)

// Names of the Value records of messages, which are signals that the handler can reply to.
const (
	// MessageValue directly precedes the SignalValue of a message. It holds a MessageRef.
	MessageValue = "number of message"
	// ReplyValue is the prefix for the reply to a message. It holds the same MessageRef; the ledger has the reply.
	ReplyValue = "reply to "
	// replyDigestValue holds a ReplyDigest, and then the MessageRef. It replaces an earlier one.
	replyDigestValue = "digest of reply"
)

// NoMessage is the error in the record of a wait whose own time has passed without a message.
const NoMessage = "none came in time"

// MessageRef names a signal in the ledger. A fork has the records of its original, but not its signals.
type MessageRef struct{ Run, Signal uint64 }

// Bytes returns the reference as a record holds it.
func (m MessageRef) Bytes() []byte {
	return binary.AppendUvarint(binary.AppendUvarint(nil, m.Run), m.Signal)
}

func parseMessageRef(b []byte) (m MessageRef) {
	var n int
	if m.Run, n = binary.Uvarint(b); n > 0 {
		m.Signal, _ = binary.Uvarint(b[n:])
	}
	return m
}

// Talk is the part of an entry that the run's callers and watchers see: its status and its replies.
type Talk struct {
	Status       []byte
	StatusNumber uint64   // which call of SetStatus in this round has set Status; 0: the status stays
	Received     []uint64 // those of Entry.TakenSignals to which the handler can reply
	Replies      []Reply

	Requests runlog.Requests // see Lease; empty: they stay
}

// Reply is a handler's answer to a signal.
type Reply struct {
	Signal uint64
	Report Report
}

// NextRound is how a run goes on with a new journal.
type NextRound struct {
	Input   []byte
	Version int // no handler of a lower version begins the round
}

// HasReply reports whether the journal has the reply to a message.
func (h *History) HasReply(m MessageRef) bool { return h.replied[m] }

// AddReply records that a message has its reply.
func (h *History) AddReply(m MessageRef) {
	if h.replied == nil {
		h.replied = map[MessageRef]bool{}
	}
	h.replied[m] = true
}

// A ReplyDigest stands for the content of a reply.
type ReplyDigest [8]byte

// DigestReply returns the digest of a reply.
func DigestReply(content []byte) ReplyDigest {
	sum := sha256.Sum256(content)
	return ReplyDigest(sum[:])
}

// Record returns the record of the digest for a message.
func (d ReplyDigest) Record(m MessageRef) *Record {
	return &Record{Kind: Value, Name: replyDigestValue, Input: append(d[:], m.Bytes()...)}
}

func (h *History) addReplyDigest(v []byte) {
	const size = len(ReplyDigest{})
	if h.replyDigests == nil {
		h.replyDigests = map[MessageRef]ReplyDigest{}
	}
	if len(v) > size {
		h.replyDigests[parseMessageRef(v[size:])] = ReplyDigest(v)
	}
}

// RepeatReply consumes the recorded digest of the reply to a message, and reports whether it differs from d.
func (h *History) RepeatReply(m MessageRef, d ReplyDigest) (differs bool) {
	recorded, ok := h.replyDigests[m]
	delete(h.replyDigests, m)
	return ok && recorded != d
}

// IsEmpty reports whether the wait has ended because its own time had passed.
func (w *SignalWait) IsEmpty() bool { return bytes.Equal(w.Err, []byte(NoMessage)) }
