package broker

import (
	"errors"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
)

// NATS does not tell a subscriber who has published a message. So a confined connection publishes
// below fromPrefix and its own life. Its server checks each message against the Policy and
// publishes it again on the subject that it is meant for. Receivers need not know of this.

const (
	maxQueued       = 256 << 20 // bytes of one identity's messages that wait to be forwarded
	messageOverhead = 256       // bytes that a waiting message costs besides its data

	// noticePrefix begins the reply subject of a forwarded message. The sender's own follows.
	noticePrefix = "_DG.notice."
)

// account is what one confined identity uses. Each has its own queue, so that an identity that sends
// too much loses only its own messages.
type account struct {
	connections      int           // guarded by admission.mu
	transfers        chan struct{} // a semaphore of maxTransfersEach
	waitingTransfers atomic.Int32

	mu          sync.Mutex
	queue       []queuedMessage
	queuedBytes int // also of the batch that is being forwarded; 0: no goroutine forwards
}

type queuedMessage struct {
	from           *client
	subject, reply string
	data           []byte
}

func (m *queuedMessage) size() int {
	return len(m.subject) + len(m.reply) + len(m.data) + messageOverhead
}

// push queues a message if there is room. With first, the caller must start to forward.
func (acc *account) push(m queuedMessage) (queued, first bool) {
	acc.mu.Lock()
	defer acc.mu.Unlock()
	if acc.queuedBytes+m.size() > maxQueued {
		return false, false
	}

	first = acc.queuedBytes == 0
	acc.queue, acc.queuedBytes = append(acc.queue, m), acc.queuedBytes+m.size()
	return true, first
}

// nextBatch releases the room of the batch that was forwarded, and returns the messages that wait.
func (acc *account) nextBatch(forwarded []queuedMessage) (batch []queuedMessage) {
	acc.mu.Lock()
	defer acc.mu.Unlock()
	for i := range forwarded {
		acc.queuedBytes -= forwarded[i].size()
	}
	batch, acc.queue = acc.queue, nil
	return batch
}

// queueMessage receives the messages of all confined connections.
func (a *admission) queueMessage(m *nats.Msg) {
	token, subject, _ := strings.Cut(strings.TrimPrefix(m.Subject, fromPrefix), ".")
	life, _ := strconv.ParseUint(token, 16, 64) // the permissions allow only the sender's own
	a.mu.Lock()
	c := a.byLife[life]
	a.mu.Unlock()
	if c == nil {
		return
	}

	switch queued, first := c.account.push(queuedMessage{c, subject, m.Reply, m.Data}); {
	case !queued:
		a.warn("dropped a message", c, "", errors.New("its identity sends faster than the hub forwards"))
	case first:
		a.mu.Lock()
		if a.ctx.Err() == nil {
			a.wg.Go(func() { a.forwardQueue(c.account) })
		}
		a.mu.Unlock()
	}
}

// forwardQueue forwards the messages of an account, in order, until none is left.
func (a *admission) forwardQueue(acc *account) {
	for batch := acc.nextBatch(nil); len(batch) > 0 && a.ctx.Err() == nil; batch = acc.nextBatch(batch) {
		for i := range batch {
			if err := a.forward(&batch[i]); err != nil {
				a.warn("dropped a message", batch[i].from, "", err)
			}
		}
	}
}

func (a *admission) forward(m *queuedMessage) error {
	if m.subject == transferSubject {
		return a.queueTransfer(m.from, m.data)
	}
	if !isPlainSubject(m.subject) {
		return errors.New("its subject is malformed")
	}
	if err := a.policy.CheckMessage(m.from.sender, m.subject, m.data); err != nil {
		return err
	}
	data := m.data
	if signer, ok := a.policy.(Signer); ok {
		data = signer.Sign(m.from.sender, m.from.identity, data)
	}
	if m.reply == "" {
		return a.conn.Publish(m.subject, data)
	}

	// A notice to another node would make it believe that its commands never ran.
	if !isPlainSubject(m.reply) || !a.policy.OwnsReply(m.from.sender, m.reply) {
		return errors.New("its reply subject is not its own")
	}
	return a.conn.PublishTracked(m.subject, noticePrefix+m.reply, data)
}

// isPlainSubject reports whether a subject that a client chose is safe in a protocol line of the
// forwarder. The server would close that connection for a line that is malformed or too long.
func isPlainSubject(subject string) bool {
	const maxBytes = 256
	return subject != "" && len(subject) <= maxBytes && !strings.ContainsFunc(subject, func(r rune) bool { return r <= ' ' || r > 'z' || r == '*' || r == '>' })
}

// forwardNotice notifies a sender that its message had no subscriber. The server notifies only the
// connection that has published it.
func (a *admission) forwardNotice(reply string) {
	_ = a.conn.nc.PublishMsg(&nats.Msg{Subject: reply, Header: nats.Header{"Status": {noResponders}}}) // notices may be lost
}
