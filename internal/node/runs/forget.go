package runs

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/record"
)

// maxForgetQueueBytes limits the list of ended runs that waits for one node. The node forgets the
// runs that do not fit by itself, after OutcomeRetention.
const maxForgetQueueBytes = 64 << 10

// forgetQueues notifies nodes of the ended durable runs whose outcomes they keep. At most one
// command is in flight to each node; runs that end meanwhile go with the next.
type forgetQueues struct {
	mu     sync.Mutex
	byNode map[membership.Place]*forgetQueue
}

// forgetQueue is the queue for one node. It exists while a command is in flight, and receives the
// report.
type forgetQueue struct {
	registry *Registry
	at       membership.Place
	next     []byte // input of the next command; guarded by forgetQueues.mu
}

// ForgetOutcomes notifies a node that a durable run has ended under the given epoch, so that the
// node forgets the outcomes of the run's attempts. It does not wait. A node that misses the message
// keeps them for OutcomeRetention.
func (g *Registry) ForgetOutcomes(at membership.Place, id record.RunID, epoch uint64) {
	if at.Life == g.host.Here.Life {
		g.Outcomes.Forget(string(id), epoch, g.host.Clock())
		return
	}

	queues := &g.forgetQueues
	queues.mu.Lock()
	q := queues.byNode[at]
	if q != nil {
		if len(q.next) < maxForgetQueueBytes {
			q.next = AppendEndedRun(q.next, string(id), epoch)
		}
		queues.mu.Unlock()
		return
	}

	q = &forgetQueue{registry: g, at: at}
	if queues.byNode == nil {
		queues.byNode = map[membership.Place]*forgetQueue{}
	}
	queues.byNode[at] = q
	queues.mu.Unlock()
	q.send(AppendEndedRun(nil, string(id), epoch))
}

func (q *forgetQueue) send(b []byte) {
	c := wire.Command{Kind: kindForget, Input: b}
	if _, err := q.registry.host.SendCommand(q.at, &c, time.Time{}, 0, q); err != nil {
		q.discard()
	}
}

// discard drops the queue because the node is gone or overloaded.
func (q *forgetQueue) discard() {
	queues := &q.registry.forgetQueues
	queues.mu.Lock()
	delete(queues.byNode, q.at)
	queues.mu.Unlock()
}

// Report implements transport.Receiver: it sends the next command, if any.
func (q *forgetQueue) Report(wire.Report) {
	queues := &q.registry.forgetQueues
	queues.mu.Lock()
	b := q.next
	if q.next = nil; len(b) == 0 {
		delete(queues.byNode, q.at)
	}
	queues.mu.Unlock()

	if len(b) > 0 {
		q.send(b)
	}
}

// serveForget forgets the outcomes of the durable runs that the command lists.
func (g *Registry) serveForget(_ context.Context, _ cluster.NodeName, c *wire.Command) ([]byte, error) {
	return nil, g.Outcomes.ForgetAll(c.Input, g.host.Clock())
}

// AppendEndedRun appends the ID of an ended run and the epoch of its last owner to a list for
// ForgetAll.
func AppendEndedRun(b []byte, id string, epoch uint64) []byte {
	b = binary.AppendUvarint(b, epoch)
	return append(binary.AppendUvarint(b, uint64(len(id))), id...)
}

var errMalformedEndedRuns = errors.New("malformed list of runs that have ended")

// ForgetAll calls Forget for each run in the list b. It stops at the first malformed item.
func (t *OutcomeTable) ForgetAll(b []byte, now time.Time) error {
	for len(b) > 0 {
		epoch, n := binary.Uvarint(b)
		if n <= 0 {
			return errMalformedEndedRuns
		}
		b = b[n:]

		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return errMalformedEndedRuns
		}
		t.Forget(string(b[n:n+int(size)]), epoch, now)
		b = b[n+int(size):]
	}
	return nil
}
