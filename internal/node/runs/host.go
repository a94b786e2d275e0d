package runs

import (
	"context"
	"log/slog"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/observe"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/limits"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/record"
)

// Host is what runs need from a node: the node that handles them, or the node in whose cluster a
// plan's steps run.
type Host struct {
	Here membership.Place
	Log  *slog.Logger
	Stop <-chan struct{} // closed when the node leaves without waiting any longer

	Pool *runner.Pool // computes inputs; nil means a new goroutine each time

	Meters *observe.Meters // may be nil
	Tracer observe.Tracer  // nil if the node does not trace
	Keys   *seal.Ring      // nil without encryption

	// PlaceCommand chooses the node for a command. joining is a node that may be addressed before
	// it is a member; avoid is the life of a node that was just tried.
	PlaceCommand func(t membership.Target, kind string, joining cluster.NodeName, avoid transport.ID) (membership.Place, error)

	// PlaceElsewhere is membership.Placer.FindOther.
	PlaceElsewhere func(t membership.Target, kind string, not []transport.ID) (membership.Place, bool)

	// RetryMisfitsWhen is durable.Client.RetryMisfitsWhen.
	RetryMisfitsWhen func(key string, hasNewWorker func() bool)

	// SendCommand sends a command that must start before begin (zero: no bound). The outcome goes
	// to r; it is reported as unknown after lost (zero: never). An error means that the command was
	// not sent. The caller may reuse c afterwards.
	SendCommand func(at membership.Place, c *wire.Command, begin time.Time, lost time.Duration, r transport.Receiver) (SentCommand, error)

	// CancelCommand asks a command to stop. Its outcome is still reported.
	CancelCommand func(at membership.Place, f SentCommand)

	// FetchResult fetches a result to which a report refers, and calls then on another goroutine. DiscardResult
	// deletes it from the object store. Both may be nil.
	FetchResult   func(ref []byte, then func(result []byte, err error))
	DiscardResult func(ref []byte)

	// ReportError returns the error that a report stands for, or nil if it is OK.
	ReportError func(r wire.Report, node cluster.NodeName, kind string) error

	// LacksKey reports whether a node can get no command from this one, because they have no key in common. It may be nil.
	LacksKey func(at membership.Place) bool

	// LiveNodes returns the live nodes, this one first.
	LiveNodes func() []membership.Place

	// Handles reports whether this node has a handler of a kind, also while it leaves.
	Handles func(kind string) bool

	// Rivals is membership.View.Rivals. valid says that this node has a session that has not lapsed.
	Rivals func(event string) (rivals []*members.Member, valid bool)

	// Request sends a command to a node and waits for the report. The outcome is unknown after lost
	// (zero: never).
	Request func(ctx context.Context, at membership.Place, kind string, in []byte, lost time.Duration) (wire.Report, error)

	// Hold makes the node's Leave wait until Free is called. It covers work that no handler waits
	// for, and returns false if the node is already leaving.
	Hold func() bool
	Free func()

	// InCluster says that other nodes may join, so that it is worth waiting for a worker.
	InCluster bool

	// StartChild serves the command of a step that is a durable event, or of its undo. After detach, the
	// child goes on and r may get no report. If StartChild is nil, such commands are sent like all others.
	StartChild func(c *wire.Command, r ChildReceiver) (sent SentCommand, detach func())

	// InspectRun is durable.Client.InspectRun, and NestedHasUndo is Registry.nestedHasUndo. Both may be nil.
	InspectRun    func(id string) (runlog.View, error)
	NestedHasUndo func(key string) bool

	// IsLimited reports whether an action has limits, and AskForTicket is limits.Client.Ask. Both may be nil.
	IsLimited    func(kind string) bool
	AskForTicket func(t runlog.Ticket, ended func()) *limits.Wait

	// Pauses is durable.Client.PauseSet. It may be nil.
	Pauses func() *runlog.PauseSet

	// Names has the names of the node's handlers. It may be nil.
	Names *nodeapi.Names

	// ClaimOutcome is durable.Client.ClaimOutcome. It may be nil.
	ClaimOutcome func(a runlog.Attempt, then func(deposited *durable.CommandOutcome, complete bool))

	// Clock returns the cluster's time.
	Clock func() time.Time

	// ForgetOutcomes notifies a node that a durable run has ended, so that the node may forget the
	// outcomes of the run's attempts.
	ForgetOutcomes func(at membership.Place, id record.RunID, epoch uint64)
}

// ChildReceiver gets the report of a child.
type ChildReceiver interface {
	transport.Receiver

	// Awaits says that nothing is left to do but to wait for the end of the run with a number.
	Awaits(child uint64)

	// IsResumed reports whether an earlier owner of the parent has made the attempt.
	IsResumed() bool
}

// SentCommand identifies a command that was sent, so that it can be cancelled.
type SentCommand struct {
	Local *runner.Context // set for a command to this node
	Ref   transport.Ref   // set for a command to another node
}
