package runlog

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
)

// LimitedPrefix begins the kind by which a node announces that it handles an action with limits. The action's name
// follows.
const LimitedPrefix = "_limited:"

const waitLimitPrefix = "\x00limit "

// WaitLimit returns the wait of a run that has tickets for an action.
func WaitLimit(kind string) string { return waitLimitPrefix + kind }

// ParseWaitLimit is the inverse of WaitLimit. ok is false for any other wait.
func ParseWaitLimit(wait string) (kind string, ok bool) {
	return strings.CutPrefix(wait, waitLimitPrefix)
}

// Ticket asks for leave to start one attempt of an action that has limits (docs/adr/limits.md).
type Ticket struct {
	Kind string
	Key  string
	Name string // by which a worker claims the ticket, and a later owner of the run finds it; empty: none
	Run  uint64 // the number of the durable run that waits for the ticket; 0: the ticket ends with its session

	Epoch  uint32 // of the lease under which the run's owner asks; 0: none
	Replay uint32 // how long a new owner of the run takes until it asks again, in ms; 0: not known

	Claimed   bool // the session is that of the worker, which starts the attempt when it has leave
	Nested    bool // an attempt of the same action waits for this one
	SharesKey bool // that attempt has the same key
}

// AppendTicket appends a ticket.
func AppendTicket(b []byte, t *Ticket) []byte {
	b = binenc.AppendBytes(binenc.AppendBytes(binenc.AppendBytes(b, t.Kind), t.Key), t.Name)
	b = binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(b, t.Run), uint64(t.Epoch)), uint64(t.Replay))
	return binenc.AppendBool(binenc.AppendBool(binenc.AppendBool(b, t.Claimed), t.Nested), t.SharesKey)
}

// ParseTicket is the inverse of AppendTicket.
func ParseTicket(b []byte) (t Ticket, ok bool) {
	r := binenc.NewReader(b)
	t = Ticket{
		Kind: r.Text(), Key: r.Text(), Name: r.Text(),
		Run: r.Uvarint(), Epoch: uint32(r.Uint(math.MaxUint32)), Replay: uint32(r.Uint(math.MaxUint32)),
		Claimed: r.Bool(), Nested: r.Bool(), SharesKey: r.Bool(),
	}
	return t, r.End()
}

// The tags of what the ViewExtension says about limits.
const (
	tagViewKey = 60 + iota
	tagViewLimit
)

// AppendLimitsView appends a run's key and the limit for which it waits to the extension of its view.
func AppendLimitsView(b []byte, key, limit string) []byte {
	if key != "" {
		b = binenc.AppendField(b, tagViewKey, key)
	}
	if limit != "" {
		b = binenc.AppendField(b, tagViewLimit, limit)
	}
	return b
}

// ReadLimits sets the fields that AppendLimitsView has written.
func (v *View) ReadLimits(extension []byte) {
	key, _ := binenc.Field(extension, tagViewKey)
	limit, _ := binenc.Field(extension, tagViewLimit)
	v.Key, v.Limit = string(key), string(limit)
}
