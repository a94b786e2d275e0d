// Package durable is a node's side of durable runs. It raises them in the ledger, waits for their
// outcomes, and owns the runs that the ledger leases to this node. See docs/adr/0007.
//
//	c := durable.New(durable.Config{Node: node, Runs: registry, Serve: serve, Now: hubTime, CheckRaise: check})
//	err := c.Raise(ctx, &durable.RunSpec{ID: "deploy-7", Kind: "deploy", Input: in}, future)
//	c.OfferEvents([]string{"deploy"}) // serve is called for each run that is leased here
//	err = c.Signal(ctx, "deploy-7", journal.Signal{Name: "go", Value: value})
//
// A run is a task of the executor ExecutorName, which users cannot name. The ledger keeps the run's
// journal beside the task. A process that is alone has the same ledger in its memory.
//
// # Guarantees
//
// When Raise has returned nil, the run is in the ledger, once for its ID, and it will end. The
// caller receives the outcome even if sessions are lost meanwhile.
//
// A node appends to a journal under its lease. If the run has another owner by then, the ledger
// refuses the entry and the node stops driving the run. The node also stops as soon as its session
// with the ledger is lost.
//
// # Failures
//
// If the context ends or the node leaves before the ledger has answered, Raise returns
// fault.ErrUnknown. Raise the run again under the same ID.
//
// # Files
//
//   - client.go: the Client, its session, and the ledger's messages
//   - raise.go: raising runs and watching for their outcomes
//   - ownership.go: leased runs, and appending to their journals
//   - slots.go: how the events share the number of runs that a node owns
//   - starts.go: taking runs only as fast as the node starts them
//   - fold.go: keeping a journal small
//   - deposit.go: outcomes of commands that their node cannot keep
//   - kinds.go: which actions the cluster has known
//   - callbacks.go: the queue on which the ledger's answers are passed on
//   - nested.go: runs that are steps of a plan
//   - operate.go, resume.go, fork.go, retry.go: what operators do with runs
//   - pauses.go: pauses of events, actions and keys
//   - labels.go: the labels that an owner sets
//   - messages.go: signals that have IDs, and their replies
//   - schedules.go: runs that are raised by the clock
//   - values.go: values that are too large for the ledger
//   - sealing.go, reseal.go: encrypted values, and moving a run to another key
//   - versions.go: passing runs between versions of a handler
//   - awaited.go: the runs that a leaving node keeps for its running work
//   - drain.go: waiting for runs when a process that is alone leaves
package durable

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// ExecutorName is the name of the executor whose tasks are the durable runs.
const ExecutorName = proto.RunsExecutor

const (
	// maxOwnedRuns is how many runs a node owns at once, apart from those of events that it withholds:
	// see slots.go. Runs that wait have no owner.
	maxOwnedRuns = 10_000
	// maxRetained is how many ended runs the ledger keeps in memory. The others are in its archive.
	maxRetained = 10_000
)

// Config is what a Client needs of its node. All fields are required.
type Config struct {
	Node *nodeapi.Node
	Runs Runs
	// Serve calls the handler of a run's event and waits for it. An error means that the handler
	// never got the run, for example because a middleware refused it.
	Serve func(c *runner.Context, l *Lease) error
	// Life returns the node's life, as the records of attempts have it.
	Life func() uint64
	// Now returns the hub's time.
	Now func() time.Time
	// Actions returns the names of the actions that the node handles.
	Actions func() []string

	// AskAboutName returns what the live nodes know of the name of an event or action.
	AskAboutName func(ctx context.Context, name string) nodeapi.NameUse
	// CheckRaise returns an error if the node must not schedule or fork runs of an event.
	CheckRaise func(kind string) error
	// ScheduledRun returns the run that a schedule with these []distgear.RaiseOption raises, without ID and input.
	ScheduledRun func(kind string, options any) (*RunSpec, error)
}

// Runs is the registry of the runs that the node has begun.
type Runs interface {
	DeliverSignal(id record.RunID, s journal.Signal) // a signal has arrived for the run
	CancelRun(id record.RunID)                       // the run is to be cancelled
	Supersede(id record.RunID)                       // this node no longer owns the run
	HandOver(id record.RunID)                        // the run is to be released for another node
}

// Lease is a run that this node owns.
type Lease struct {
	journal.Lease

	ID, Kind string
	Key      string // see RunSpec
	Input    []byte
	Number   uint64 // of the run in the ledger
	Trace    string // the trace context in which the run was raised
}

// Client raises, owns and operates the durable runs of one node. It is safe for concurrent use.
//
// Watches outlive the session with the ledger: each new session sends them again, with the limits
// and the offer. Leases do not: when the session is lost, all owned runs are superseded.
//
// A hub's outputs arrive on the goroutine of the ledger's client, which must not block. So handlers
// and transfers of large values run on the node's pool, and outcomes and the answers to appends go
// through the callback queue. So do all outputs of an in-process ledger, which delivers them on
// the goroutine that sends an operation: that goroutine may hold mu.
//
// mu and ownedRun.mu are never held together. Neither is held during calls of Config.Runs.
type Client struct {
	cfg  Config
	node *nodeapi.Node
	exec *ledger.Executor

	mu           sync.Mutex
	leftErr      error                  // set when the node has left
	watches      map[string][]*runWatch // by run ID
	kinds        []string               // the events that this node handles
	isWorker     bool                   // counted by ledger.Client.AddWorkers
	leaving      bool
	withdrawn    []string              // kinds, as it was when the node began to leave
	kept         []string              // those of withdrawn that the node still offers: see awaited.go
	awaited      map[string]awaitedRun // by run ID; only runs that have watches
	leases       map[uint64]*ownedRun  // by task number
	use          slotUse
	starts       startList
	retentions   []byte // of kinds, as the offer has them, after their limits
	limitsSize   int    // of those limits, in bytes
	nextLease    leaseFields
	passed       passedRuns
	retriedKinds []string // kinds at the last retryParked
	keyLabels    []string // of the last offer
	admission    nodeapi.Admission

	callbacks     callbackQueue
	cache         valueCache
	askers        askerTable
	knownKinds    sync.Map // see Knows
	misfitWatches sync.Map // the keys of RetryMisfitsWhen

	pauses atomic.Pointer[runlog.PauseSet] // as the ledger has sent them in this session; nil: there are none

	schedulesEnded atomic.Bool   // see endSchedules
	operated       chan struct{} // wakes awaitChange; 1: keeps a change while nobody waits
	leasesTaken    atomic.Uint64 // how many leases this node has received
}

// leaseFields is what the ledger has sent ahead of a lease.
type leaseFields struct {
	number uint64 // of the run
	runlog.LeaseFields
}

// New returns the client of a node. It does no I/O.
func New(cfg Config) *Client {
	c := &Client{
		cfg:      cfg,
		node:     cfg.Node,
		watches:  map[string][]*runWatch{},
		awaited:  map[string]awaitedRun{},
		operated: make(chan struct{}, 1),
	}
	c.callbacks.pool = c.node.Pool
	c.dropAllLeases()

	c.exec = c.node.Ledger.Executor(ledger.ExecutorConfig{
		Name:       ExecutorName,
		Pool:       c.node.Pool,
		Logger:     c.node.Logger,
		Lock:       c.mu.Lock,
		Unlock:     c.mu.Unlock,
		Needed:     c.needsSession,
		Opened:     c.handleOpened,
		OpenFailed: c.handleOpenError,
		Lost:       c.handleLost,
		Message:    c.handleMessage,
		Defer:      c.callbacks.push,
	})

	c.node.AddListener((*nodeListener)(c))
	c.node.Value(clientKey{}, func() any { return c })
	return c
}

type clientKey struct{}

// ClientOf returns the client that New made for a node, or nil.
func ClientOf(node *nodeapi.Node) *Client {
	c, _ := node.Value(clientKey{}, func() any { return (*Client)(nil) }).(*Client)
	return c
}

// Serve calls the handler of a run under a lease that does not come from the ledger.
//
// While l.Survey asks for another pass, Serve calls the handler again with the context that next returns, unless that is nil.
func (c *Client) Serve(ctx *runner.Context, l *Lease, next func() *runner.Context) error {
	for {
		err := c.cfg.Serve(ctx, l)
		if !l.Survey.Again {
			return err
		}

		l.Survey.Again = false
		if ctx = next(); ctx == nil {
			return err
		}
	}
}

// needsSession reports whether the node waits for runs or handles events. It is called with mu held.
func (c *Client) needsSession() bool {
	return c.leftErr == nil && len(c.watches)+len(c.kinds) > 0
}

// handleOpened sends the limits, the offer and the watches to a new session. It is called with mu
// held.
func (c *Client) handleOpened() {
	limits := taskqueue.Limits{Retain: runlog.DefaultRetain, MaxRetained: maxRetained}
	c.exec.Send(proto.Op{Verb: proto.VerbExecutorConfigure, Val: taskqueue.AppendLimits(nil, &limits)})
	c.pauses.Store(nil) // the answer to the offer has them
	c.sendOffer()
	c.retryParked()

	for _, watches := range c.watches {
		for _, w := range watches {
			w.send()
		}
	}
}

// handleOpenError ends all watches because the executor cannot be opened. It is called with mu held.
func (c *Client) handleOpenError(err error) (retry bool) {
	if c.leftErr != nil || errors.Is(err, ledger.ErrClosed) {
		return false // nodeListener.Left ends the watches
	}

	c.node.Logger.Error("durable events cannot be raised or handled; it is tried again", "err", err)
	for _, watches := range c.watches {
		for _, w := range watches {
			if w.state != watchEnded {
				w.endLocally(fault.NeverRan(fmt.Errorf("%w: the ledger does not take durable events: %w", fault.ErrInvalid, err), 0))
			}
		}
	}
	clear(c.watches)
	clear(c.awaited)
	return true
}

// handleLost marks the watches as unsent and drops the leases. It is called with mu held; the
// function that it returns supersedes the runs.
func (c *Client) handleLost() (unlocked func()) {
	for _, watches := range c.watches {
		for _, w := range watches {
			w.sent = false
		}
	}

	c.askers.notifyLost()
	lost := c.dropAllLeases()
	return func() {
		for _, r := range lost {
			r.supersede()
		}
	}
}

// handleMessage handles a message of the ledger. It returns an error if the message is malformed.
func (c *Client) handleMessage(o *proto.Output) error {
	switch taskqueue.Code(o.Aux) {
	case taskqueue.StartTask:
		return c.handleLease(o)
	case taskqueue.StopTask:
		return c.handleStop(o)
	case taskqueue.TaskFinished:
		return c.handleFinished(o)
	case proto.AuxRunFields:
		c.mu.Lock()
		c.nextLease = leaseFields{o.Num, runlog.ParseLeaseFields(o.Val)}
		c.mu.Unlock()
	case taskqueue.TaskRefused:
		return c.handleRefusal(o)
	case proto.AuxPauses:
		return c.handlePauses(o.Val)
	case proto.AuxRunReply:
		c.askers.deliver(o.Num, o.Val)
	case proto.AuxRunSignal:
		return c.handleSignal(o)
	case taskqueue.AskNextTime:
		if !c.schedulesEnded.Load() { // a schedule that endSchedules has missed gets no further times
			return c.exec.AnswerNextTime(o.Val)
		}
	}
	return nil
}

// handleSignal passes a signal to the owned run that it is for.
func (c *Client) handleSignal(o *proto.Output) error {
	s, err := runlog.ParseSignal(o.Val)
	c.mu.Lock()
	r := c.leases[o.Num]
	c.mu.Unlock()

	if err != nil || r == nil {
		return err
	}

	// The ledger takes the run from an owner that lacks the key. The next owner parks one with a damaged signal.
	value, err := c.node.Keys.Open(append([]byte(nil), s.Value...), seal.Signal(r.granted.ID))
	if err == nil {
		dated := []runlog.Signal{{Number: s.Number, Name: s.Name, Value: value}}
		runlog.ReadArrivals(o.Key, dated)
		r.signal(journal.Signal(dated[0]))
	}
	return err
}

// handleStop cancels the owned runs that the ledger names.
func (c *Client) handleStop(o *proto.Output) error {
	ls, err := taskqueue.ParseLeases(o.Val)
	for _, l := range ls {
		c.mu.Lock()
		r := c.leases[l.Number]
		c.mu.Unlock()
		if r != nil && r.lease == l {
			r.cancel()
		}
	}
	return err
}

// nodeListener is the Client as a nodeapi.Listener.
type nodeListener Client

// Changed implements nodeapi.Listener.
func (l *nodeListener) Changed() {
	c := (*Client)(l)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.updateKept()
	if c.leftErr == nil && !slices.Equal(c.keyLabels, c.node.Keys.Labels()) {
		c.sendOffer()
	}
}

// Leaving implements nodeapi.Listener. It hands the owned runs over to other nodes. A node that is
// alone finishes them instead: see Drain.
func (l *nodeListener) Leaving() {
	c := (*Client)(l)
	if c.node.Ledger.Alone() {
		c.endSchedules()
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaving = true
	c.withdrawn, c.kinds = c.kinds, nil
	c.keepOnly(c.kindsToKeep())
}

// Left implements nodeapi.Listener. It ends all watches and supersedes all owned runs.
func (l *nodeListener) Left() {
	c := (*Client)(l)
	c.mu.Lock()
	c.leftErr = fault.ErrLeft
	for _, watches := range c.watches {
		for _, w := range watches {
			w.endByLeave()
		}
	}
	clear(c.watches)

	all := c.dropAllLeases()
	if c.isWorker {
		c.isWorker = false
		c.node.Ledger.AddWorkers(-1)
	}
	c.mu.Unlock()

	c.exec.Stop()
	for _, r := range all {
		r.supersede()
	}
}

// ownedRuns returns the runs that this node owns. It is called with mu held.
func (c *Client) ownedRuns() []*ownedRun {
	all := make([]*ownedRun, 0, len(c.leases))
	for _, r := range c.leases {
		all = append(all, r)
	}
	return all
}
