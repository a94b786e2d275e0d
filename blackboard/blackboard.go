// Package blackboard is for problems that no single algorithm solves. Sources of
// knowledge watch a shared board of hypotheses, each offers what it could
// contribute, and the most promising offers run, on any node.
//
//	const Words = blackboard.Level[string]("word")
//
//	b := blackboard.New(n, "speech") // does no I/O
//	err := b.Update(ctx, func(tx *blackboard.Tx) error {
//		Words.Post(tx, blackboard.Hypothesis[string]{Value: "wreck", Belief: 0.6, Place: blackboard.Span(0, 0.3)})
//		return nil
//	})
//
//	status, err := b.Run(ctx, blackboard.Config{Sources: []blackboard.Source{
//		{Name: "phrases", On: Words.On(blackboard.Posted), Rate: ratePhrase, Act: joinWords},
//	}})
//
// A change of a [Hypothesis] is an [Event]. An event triggers each [Source] that
// waits for it, and becomes an [Offer] on the agenda. Running an offer is a step:
// one transaction, whose changes are the next events. A [Strategy] on the board
// weights the ratings. The trace has a [Record] of all this.
//
// Every node that calls [Board.Run] or [Board.Serve] runs actions, and one of them
// is the controller, which rates offers and hands them out. A process that is
// alone does both, with the same code.
//
// # Guarantees
//
// Steps and updates are serializable. The changes of an offer count once, or not
// at all if the offer is dropped. An action may be called more than once for that,
// so it should have no effects outside its Tx. Every event reaches every source
// that it triggers. The work of a step depends on what the step reads and changes,
// and not on the size of the board, the agenda or the trace; only the change of a
// strategy concerns the whole agenda.
//
// # Failures
//
// Board, agenda and trace are in the hub's ledger, and survive the hub if it has a
// directory or replicas. When a node's session is lost, its offers go back to the
// agenda, and another node becomes the controller. Run and Serve carry on by
// themselves after the loss of a session. Other methods return
// shared.ErrSessionLost; a change may then have been made or not.
//
// If a function of a source returns an error, panics or exceeds its time, nothing
// is changed. The offer stays on the agenda as failed until [Board.Resume], a further
// event that takes its place, or the retraction of its hypothesis. The other offers continue.
package blackboard

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

var (
	// ErrFailed means that the board came to rest with failed offers on its agenda.
	ErrFailed = errors.New("blackboard: a source has failed")
	// ErrDiverged means that an action made other changes in a replay than the trace has.
	ErrDiverged = errors.New("blackboard: the replay differs from the trace")
)

const (
	maxBoardName = 128 // bytes in the name of a board, a level or a source

	// The objects of a board are named objectPrefix + its name + "/" + their part.
	objectPrefix = "blackboard/"
	stepsPart    = "steps"
	presencePart = "worker-" // and the worker's ID
)

// A Board is a blackboard that all nodes share by name. Create it with New. It is
// safe for concurrent use.
type Board struct {
	node  *distgear.Node
	name  string
	fault error // why the name cannot be used, or nil

	// Written by steps.
	hypotheses *space.Space[storedHypothesis]
	links      *space.Space[link]
	widths     *shared.Map[string, uint64] // by level: a bit for each width class that was ever used
	inbox      *space.Space[message]
	steps      *shared.Counter // the last step number that was drawn

	// Written by the controller.
	state   *shared.Map[string, progress] // has only stateKey
	fence   *shared.Map[string, uint64]   // has only stateKey: the number of the present controller
	agenda  *shared.Map[uint64, storedOffer]
	workers *shared.Map[string, worker]
	mail    *space.Space[job]
	jobs    *shared.Map[uint64, string] // by step: the ticket of the job that may end it
	trace   *space.Space[storedRecord]
	base    *shared.Map[uint64, rawHypothesis] // the board before the oldest record of the trace

	sources  *shared.Map[string, sourceSet] // by fingerprint; see rollout.go
	election *shared.Election
	gate     *shared.RWMutex // see passGate
}

const stateKey = "board"

// New returns the board with the given name, which has 1 to 128 bytes. It does no
// I/O. The board is kept in shared objects whose names begin with "blackboard/".
func New(n *distgear.Node, name string) *Board {
	b := &Board{node: n, name: name, fault: checkName("board", name)}
	b.hypotheses = space.New[storedHypothesis](n, b.objectName("hypotheses"))
	b.links = space.New[link](n, b.objectName("links"))
	b.widths = shared.NewMap[string, uint64](n, b.objectName("widths"))
	b.inbox = space.New[message](n, b.objectName("inbox"))
	b.steps = shared.NewCounter(n, b.objectName(stepsPart))

	b.state = shared.NewMap[string, progress](n, b.objectName("state"))
	b.fence = shared.NewMap[string, uint64](n, b.objectName("fence"))
	b.agenda = shared.NewMap[uint64, storedOffer](n, b.objectName("agenda"))
	b.workers = shared.NewMap[string, worker](n, b.objectName("workers"))
	b.mail = space.New[job](n, b.objectName("mail"))
	b.jobs = shared.NewMap[uint64, string](n, b.objectName("jobs"))
	b.trace = space.New[storedRecord](n, b.objectName("trace"))
	b.base = shared.NewMap[uint64, rawHypothesis](n, b.objectName("base"))
	b.sources = shared.NewMap[string, sourceSet](n, b.objectName("sources"))
	b.election = shared.NewElection(n, b.objectName("controller"))
	b.gate = shared.NewRWMutex(n, b.objectName("gate"))
	return b
}

func (b *Board) objectName(part string) string { return objectPrefix + b.name + "/" + part }

func checkName(of, name string) error {
	if name == "" || len(name) > maxBoardName || !utf8.ValidString(name) {
		return invalidf("the name of a %s must be 1 to %d bytes of UTF-8: %q", of, maxBoardName, name)
	}
	return nil
}

func invalidf(format string, args ...any) error {
	return fmt.Errorf("%w: %w", distgear.ErrInvalid, fmt.Errorf(format, args...))
}

// A message is a note to the controller. The inbox has the messages in the order
// of their transactions, which makes it the serial order of the steps.
type message struct {
	Work    bool     // the board does not rest while the message waits
	Head    Record   `json:",omitzero"`  // how a step ended, or an operator's order; with Joined, only its time counts
	Changes []change `json:",omitempty"` // of a step that is done

	Joined *worker `json:",omitempty"`
	Left   string  `json:",omitempty"` // the ID of a worker
}

// newRecord returns a record of something that happens on this node now.
func (b *Board) newRecord(kind Kind, step uint64) Record {
	return Record{Kind: kind, Time: time.Now().UTC(), Step: step, Node: b.node.Name()}
}

// drawSteps reserves count step numbers, and returns the first.
func (b *Board) drawSteps(ctx context.Context, count int64) (uint64, error) {
	if err := nodeapi.Of(b.node).RefuseRepeat(ctx, "a change of a blackboard", nodeapi.UseAction); err != nil {
		return 0, err
	}

	if b.fault != nil {
		return 0, b.fault
	}

	first, err := b.steps.Reserve(ctx, count) // IDs of hypotheses must stay unique after a restore
	return uint64(first), err
}

// Update changes the board from outside: it states the problem, or adds what a
// person or a sensor knows. All changes of f count together, or none if f returns
// an error. f runs again if what it has read was changed in the meantime, as in
// shared.Atomically. The changes trigger sources now, or when the board next runs.
// Update waits while the controller catches up with earlier updates.
func (b *Board) Update(ctx context.Context, f func(tx *Tx) error) error {
	step, err := b.drawSteps(ctx, 1)
	if err != nil {
		return err
	}
	if err := b.passGate(ctx); err != nil {
		return err
	}
	return b.update(ctx, b.newRecord(Done, step), f)
}

// update runs f as the step that head describes.
func (b *Board) update(ctx context.Context, head Record, f func(tx *Tx) error) error {
	return shared.Atomically(ctx, b.node, func(stx *shared.Tx) error {
		tx := b.begin(stx, head.Step, head.Source)
		if err := tx.call(f); err != nil || len(tx.changes) == 0 {
			return err
		}
		return tx.publish(head)
	})
}

// View calls f with one consistent state of the board. f must not change the board,
// and runs again if what it has read was changed in the meantime.
func (b *Board) View(ctx context.Context, f func(tx *Tx) error) error {
	if b.fault != nil {
		return b.fault
	}
	return shared.Atomically(ctx, b.node, func(stx *shared.Tx) error { return b.begin(stx, 0, "").call(f) })
}

// Pause keeps offers from starting. Actions that run finish, and offers are still
// made and rated.
//
// Pause, Step, Resume and Stop return when the order is stored. The controller
// follows orders in the order of their arrival; [Board.Wait] waits for the effect.
func (b *Board) Pause(ctx context.Context) error { return b.order(ctx, Paused, "") }

// Step pauses the board and lets the best offer run, if there is one. It has no
// effect on a board that is stopped.
func (b *Board) Step(ctx context.Context) error { return b.order(ctx, Stepped, "") }

// Resume ends a pause or a stop, and gives failed offers another try. After a stop,
// the budgets of steps and time are reset.
func (b *Board) Resume(ctx context.Context) error { return b.order(ctx, Resumed, "") }

// Stop stops the board: no offer starts, and Run returns when the actions that run
// have finished. The agenda stays as it is, for [Board.Resume].
func (b *Board) Stop(ctx context.Context, reason string) error {
	return b.order(ctx, Stopped, shorten(reason))
}

func (b *Board) order(ctx context.Context, kind Kind, note string) error {
	step, err := b.drawSteps(ctx, 1)
	if err != nil {
		return err
	}

	head := b.newRecord(kind, step)
	head.Note = note
	_, err = b.inbox.Write(ctx, message{Work: true, Head: head})
	return err
}

// Destroy deletes the board with its agenda and trace. End all calls of Run and
// Serve first: one that is still running fails with shared.ErrDestroyed, and may leave parts
// behind. Destroy is not atomic; after an error, call it again.
//
// Give the next board another name: on other nodes that have used this one, some
// calls would fail with shared.ErrDestroyed.
func (b *Board) Destroy(ctx context.Context) error {
	if b.fault != nil {
		return b.fault
	}

	// No controller has seen the last workers go.
	var objects []interface{ Destroy(context.Context) error }
	prefix := b.objectName(presencePart)
	for o, err := range shared.Objects(ctx, b.node, prefix) {
		if err != nil {
			return err
		}
		if id := strings.TrimPrefix(o.Name, prefix); !strings.Contains(id, "/") { // else it is another board's
			objects = append(objects, b.presence(id))
		}
	}

	// The counter is last, because List finds a board by it.
	objects = append(objects,
		b.election, b.gate, b.fence, b.mail, b.jobs, b.workers, b.inbox, b.agenda,
		b.hypotheses, b.links, b.widths, b.trace, b.base, b.sources, b.state, b.steps,
	)
	for _, object := range objects {
		if err := object.Destroy(ctx); err != nil && !errors.Is(err, shared.ErrDestroyed) {
			return err
		}
	}
	return nil
}
