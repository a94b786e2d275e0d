package nodeapi

import (
	"context"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// Execution is the part of a Node that is needed to run tasks. A parameter h is a distgear.Handler,
// a type that this package cannot import.
type Execution struct {
	Pool    *runner.Pool
	Links   *transport.Endpoint // nil if the node is alone
	Labels  map[string]string
	Wrapped bool // Config.Wrap is set: calls must not bypass the wrapper
	Encoded bool // Config.EncodeAll is set: encode local values too, and check their size

	// CheckHandler returns an error if h is not a valid action.
	CheckHandler func(h any) error

	// ClaimActions returns an error if another node has an unrelated action of one of these names for an executor.
	// Otherwise the names are claimed until the first call of release.
	ClaimActions func(executor string, actions map[string]any) (release func(), err error)

	// IsIdempotent reports whether h is an action that may run twice.
	IsIdempotent func(h any) bool

	// TimeoutOf returns the limit of each attempt of h, or zero for none. set reports whether h is an action that has a
	// Timeout or a Heartbeat.
	TimeoutOf func(h any) (timeout time.Duration, set bool)

	// DescribeInput returns a text that is the same for two handlers only if their input types are alike.
	DescribeInput func(h any) string

	// HasLimits reports whether h is an action with limits. AcquireLeave then returns the permit with which a task
	// may start, or the place in which its ticket waits, or a report that says why it has neither.
	HasLimits    func(h any) bool
	AcquireLeave func(c *runner.Context, h any, r LeaveRequest) (Permit, Place, wire.Report)

	// Serve runs a command with h, wrapped like the node's own handlers. The handler gets ctx,
	// which is derived from c. isStored says that the task is durable.
	Serve func(ctx context.Context, c *runner.Context, h any, w *wire.Command, from string, isStored bool) wire.Report

	// FailureReport returns the report of a command that ran under c and failed with err.
	FailureReport func(c *runner.Context, err error) wire.Report

	// ReportError converts a report into the error that the caller sees.
	ReportError func(r wire.Report, node, kind string) error

	// MembersHandling returns the live members that offer a kind.
	MembersHandling func(kind string) []*members.Member

	// LiveMembers returns all live members, including this node.
	LiveMembers func() []*members.Member

	// LeaseValid reports whether the node may run work for other nodes (S9).
	LeaseValid func() bool

	// Hold makes Leave wait until Release is called. It returns false if the node has left.
	Hold    func() bool
	Release func()

	// AnnounceKinds notifies the hub that OfferedKinds has changed. It may take seconds.
	AnnounceKinds func()
}

// A LeaveRequest says how the attempt of a task asks for its ticket.
type LeaveRequest struct {
	Key, Name string          // of the ticket
	GiveBack  <-chan struct{} // ends AcquireLeave with a refusal
	OnLeave   func()          // called when a Place has leave, or the node has left; perhaps before AcquireLeave returns

	Stays    bool          // AcquireLeave waits for the leave, and returns no Place
	Behind   bool          // others wait before the task, so AcquireLeave returns a Place at once
	Patience time.Duration // it does so too if the ledger has not answered by then; 0: never
}

// A Place is a ticket in its line: see limits.Wait.
type Place interface {
	Withdraw()
	Detach()
}

// A Permit is the leave of one attempt: see limits.Permit. Serve calls Begin by itself.
type Permit interface {
	Begin() error
	End()
}

// HandlesDurably reports whether a live member, or this node if it is alone, handles an event as a durable
// one. The ledger cannot tell: a node whose slots are full stops offering its busiest event.
func (e *Execution) HandlesDurably(event string) bool {
	kind := "_durable:" + event // durable.KindPrefix, which this package cannot import
	return slices.ContainsFunc(e.LiveMembers(), func(m *members.Member) bool { return slices.Contains(m.Kinds, kind) })
}

// KindsOf returns the kind of a distgear.Handler, followed by its former ones.
func KindsOf(h interface{ Kind() string }) []string {
	kinds := []string{h.Kind()}
	if renamed, ok := h.(interface{ FormerKinds() []string }); ok {
		kinds = append(kinds, renamed.FormerKinds()...)
	}
	return kinds
}
