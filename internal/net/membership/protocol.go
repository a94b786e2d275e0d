package membership

import (
	"time"

	"github.com/distgear/distgear/internal/net/certs"
	"github.com/distgear/distgear/internal/net/membership/members"
)

// Protocol is the number of the session protocol. A hub refuses nodes that
// speak another.
const Protocol = 2

// The kinds of command that a hub serves. Inputs and results are JSON, except for an Update. All may
// be sent again: the hub answers a repeated one as it did the first.
const (
	KindJoin  = "hub.join"  // JoinRequest → JoinReply
	KindBeat  = "hub.beat"  // BeatRequest → BeatReply
	KindKinds = "hub.kinds" // KindsRequest → BeatReply
	KindLeave = "hub.leave" // BeatRequest → BeatReply
	KindView  = "hub.view"  // ViewRequest → Update
	KindProbe = "hub.probe" // nothing → Stamp: which hub is there
)

// Stamp is part of every answer of a hub. It identifies the ledger and carries the hub's time.
type Stamp struct {
	Hub  uint64 `json:"hub"`  // the ledger, whichever hub writes it; the hub itself where there is none
	Term uint64 `json:"term"` // of the hub as the ledger's writer; grows with each takeover
	Time int64  `json:"time"` // ns since 1970 when it answered
	Held int64  `json:"held"` // ns from the arrival of the request until then

	// Compact is false only from a hub of release 0.1.0. Nodes of 0.5.0 read no Update without it.
	Compact bool `json:"compact,omitempty"`

	// Began is the ledger's time at the beginning of the term, and Stored that of its last record, in
	// ms. Both are 0 without a ledger. See history.go.
	Began  int64 `json:"began,omitempty"`
	Stored int64 `json:"stored,omitempty"`

	// Level is the cluster's feature level. It is 0 without a ledger.
	Level uint8 `json:"level,omitempty"`

	// Unstored means that the ledger is only in memory, although the hub was not asked to keep it there.
	Unstored bool `json:"unstored,omitempty"`
}

// StampAt stamps an answer of a hub.
func StampAt(hub, term uint64, arrived, now time.Time) Stamp {
	return Stamp{Hub: hub, Term: term, Time: now.UnixNano(), Held: int64(now.Sub(arrived)), Compact: true}
}

// JoinRequest asks for a session.
type JoinRequest struct {
	members.Request
	Protocol int    `json:"protocol"`
	Prefix   string `json:"prefix"`          // of the subjects; names the cluster
	Level    uint8  `json:"level,omitempty"` // see Config.Level; nodes of 0.5.0 leave it out
}

// JoinReply grants a session, or gives the reason for refusing it.
type JoinReply struct {
	Stamp
	Refused string         `json:"refused,omitempty"`
	TTL     time.Duration  `json:"ttl"` // ns
	Member  members.Member `json:"member"`
}

// BeatRequest renews a session.
type BeatRequest struct {
	Life        uint64       `json:"life"`
	Incarnation uint64       `json:"incarnation"`
	Load        members.Load `json:"load"`
	Skew        int64        `json:"skew"` // the node's estimate of how far its clock is ahead of the hub's, in ns
	Loads       *LoadQuery   `json:"loads,omitempty"`
	Resumable   bool         `json:"resumable,omitempty"` // its lease is valid, so a join now could bring its view
	Level       uint8        `json:"level,omitempty"`     // see Config.Level

	Certificate *certs.Validity `json:"certificate,omitempty"` // the first to end, of those that are due for renewal
}

// LoadQuery asks for the loads that have changed since an earlier answer.
type LoadQuery struct {
	Term  uint64 `json:"term,omitempty"`  // of that answer; a hub of another term returns all loads
	Since uint64 `json:"since,omitempty"` // its LoadsAt
	Whole bool   `json:"whole,omitempty"` // otherwise only the commands in flight
}

// KindsRequest says which kinds of command the node handles from now on.
type KindsRequest struct {
	Life        uint64   `json:"life"`
	Incarnation uint64   `json:"incarnation"`
	Kinds       []string `json:"kinds"`
	Rev         uint64   `json:"rev"`
}

// BeatReply reports the state of a session.
type BeatReply struct {
	Stamp
	Version uint64        `json:"version"`         // of the view
	Again   bool          `json:"again,omitempty"` // the hub has no such live session: join again
	State   members.State `json:"state"`
	Reason  string        `json:"reason,omitempty"`
	TTL     time.Duration `json:"ttl,omitempty"` // ns; may change when another hub takes over; 0: not given

	Loads   []byte `json:"loads,omitempty"`   // the answer to a LoadQuery; see AppendLoads
	LoadsAt uint64 `json:"loadsAt,omitempty"` // for the next LoadQuery

	// OmitKnown goes with Again: enough other nodes send their views, so the join needs no Request.Known.
	OmitKnown bool `json:"omitKnown,omitempty"`
}

// ViewRequest asks for the view, or what has changed since a version of it.
type ViewRequest struct {
	Hub     uint64 `json:"hub,omitempty"`     // the ledger to which Since refers
	Since   uint64 `json:"since,omitempty"`   // 0: the node has no view
	Compact bool   `json:"compact,omitempty"` // always set: a hub of 0.5.0 responds with an Update only then
}

// Announcement is what a hub publishes on HubSubject.
type Announcement struct {
	Hub uint64 `json:"hub"` // see Stamp.Hub
}

// HubSubject returns the subject on which hubs without a ledger detect each other.
func HubSubject(prefix string) string { return prefix + ".view" }

// UpdateSubject returns the subject on which a cluster's hub publishes each Update.
func UpdateSubject(prefix string) string { return prefix + ".members" }
