// Package ledger is a node's session with the ledger: it sends operations on
// shared objects to the hub, and delivers the answers.
//
//	c := ledger.New(ledger.Config{Conn: conn, Prefix: "dg.default", Name: "a", TTL: 9 * time.Second})
//	o := c.Object(proto.KindCounter, "hits", 0, nil)
//	answer, err := o.Do(ctx, proto.Op{Verb: proto.VerbCounterAdd, A: 1}, false)
//	c.Close()
//
// NewAlone returns a client whose ledger is in this process and needs no hub.
// An Executor keeps one executor open across sessions. UserError converts the
// errors of this package into those that users see.
//
// # Guarantees
//
// The ledger applies the operations of one session in the order in which Start
// was called, each at most once. Outputs are delivered in the ledger's order,
// one at a time. Both hold across lost messages, new connections and a change
// of the writing hub.
//
// A node considers its session lost before the hub may give what the session
// holds to another node: the lease counts from the moment at which the last
// confirmed entry was sent, less a margin of an eighth of the time-to-live.
//
// # Failures
//
// When a session is lost, the outcome of its unconfirmed operations is unknown.
// Their receivers are notified (Receiver.Lost), Client.Loss names the
// operations, and a new session begins, which holds nothing.
package ledger

import (
	"errors"
	"strconv"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

// The errors of Start: nothing was done.
var (
	ErrClosed     = errors.New("client: closed")
	ErrLost       = errors.New("client: the session with the ledger is lost")
	ErrOverloaded = errors.New("client: too many operations are under way")
	ErrTooLarge   = errors.New("client: operation is larger than a message may be")
)

// MaxOpSize is the largest total size in bytes of the operations of one Start.
// The hub accepts entries of 768 KiB; the rest is for their heads.
const MaxOpSize = 700 << 10

// EntrySubject returns the subject on which the hub that writes a cluster's
// ledger receives entries.
func EntrySubject(prefix string) string { return prefix + ".ledger" }

// FrameSubject returns the subject on which a session receives frames.
func FrameSubject(prefix string, s machine.Session) string {
	return prefix + ".session." + strconv.FormatUint(uint64(s), 16)
}

// ProgramQuerySubject returns the subject on which hubs receive a proto.ProgramQuery.
func ProgramQuerySubject(prefix string) string { return prefix + ".programs" }

// ProgramStoreSubject returns the subject on which hubs receive requests to the stores of runs.
func ProgramStoreSubject(prefix string) string { return prefix + ".programs.store" }

// ProgramReportSubject returns the subject on which hubs receive a proto.ProgramReport.
func ProgramReportSubject(prefix string) string { return prefix + ".programs.report" }

// ProgramStatusSubject returns the subject on which hubs receive a status.Report.
func ProgramStatusSubject(prefix string) string { return prefix + ".programs.status" }

// ProgramAnswerSubject returns the subject of the answer to the query with an ID, or of the store's
// answers and the orders to stop for the session with that ID.
func ProgramAnswerSubject(prefix string, id uint64) string {
	return prefix + ".programs." + strconv.FormatUint(id, 16)
}

// LogName returns the name of the JetStream stream that stores a cluster's
// ledger. The object store for large values has the same name.
func LogName(cluster string) string { return "distgear-" + cluster }

// Receiver receives the outputs of one operation. Its methods are called one at
// a time, in the ledger's order, and must not block.
type Receiver interface {
	// Output handles an output and reports whether it is the last one. The bytes
	// of o are valid only during the call.
	Output(o *proto.Output) (done bool)
	// Lost is called instead of further outputs when the session is lost. The
	// outcome of the operation is unknown.
	Lost()
}
