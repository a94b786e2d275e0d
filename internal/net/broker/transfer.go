package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/distgear/distgear/internal/base/sealed"
)

// A confined connection cannot use the object store itself: that needs the JetStream API, with which
// a client can have stored bytes delivered to any subject. Its server does it instead:
//
//  1. The client sends a transferRequest.
//  2. For a put, the server fetches the data. The receiver asks for each chunk with an empty message.
//  3. The server sends a transferResult.
//  4. For a get, the client fetches the data.

const (
	transferSubject = "_transfer"
	chunkSize       = 1 << 20

	maxTransfers        = 32        // at once, of all identities; each may hold MaxObject bytes
	maxTransfersEach    = 8         // at once, of one identity
	maxWaitingTransfers = 16384     // of one identity
	requestUnit         = 8 << 10   // a request counts as one more waiting transfer for so many bytes
	maxTransferRequest  = 256 << 10 // the longest ID of a run fits, even if JSON escapes all its characters
)

type transferRequest struct {
	ID   uint64 `json:"id"`
	Op   string `json:"op"` // put, get or delete
	Name string `json:"name"`
	Size int    `json:"size"`
}

type transferResult struct {
	Size  int    `json:"size"`
	Error string `json:"error,omitempty"`
	Kind  int    `json:"kind,omitempty"` // of the error: an index of transferErrors
}

// transferErrors returns the errors that keep their identity in a transferResult.
func transferErrors() []error { return []error{ErrUnavailable, ErrNoObject, ErrStorage} }

// transferError is an error of the server's store, at the client.
type transferError struct {
	text string
	kind error
}

func (e *transferError) Error() string { return e.text }
func (e *transferError) Unwrap() error { return e.kind }

var errTransferBroken = errors.New("the transfer was interrupted")

// transfer is one end of a transfer.
type transfer struct {
	nc         *nats.Conn
	in         *nats.Subscription
	out        string
	peerIsGone func() bool
}

func (c *Conn) openTransfer(inPrefix, outPrefix string, life, id uint64, peerIsGone func() bool) (*transfer, error) {
	suffix := lifeToken(life) + strconv.FormatUint(id, 16)
	in, err := c.nc.SubscribeSync(inPrefix + suffix)
	return &transfer{nc: c.nc, in: in, out: outPrefix + suffix, peerIsGone: peerIsGone}, err
}

func (t *transfer) close() { _ = t.in.Unsubscribe() } // fails only when the connection is closed

// next waits for the next message of the other end.
func (t *transfer) next(ctx context.Context) ([]byte, error) {
	for ctx.Err() == nil && !t.peerIsGone() {
		wait, cancel := context.WithTimeout(ctx, 250*time.Millisecond)
		m, err := t.in.NextMsgWithContext(wait)
		cancel()
		if err == nil {
			return m.Data, nil
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			return nil, err
		}
	}
	return nil, errTransferBroken
}

func (t *transfer) send(ctx context.Context, data []byte) error {
	for chunk := range slices.Chunk(data, chunkSize) {
		if _, err := t.next(ctx); err != nil {
			return err
		}
		if err := t.nc.Publish(t.out, chunk); err != nil {
			return err
		}
	}
	return nil
}

func (t *transfer) fetch(ctx context.Context, size int) ([]byte, error) {
	data := make([]byte, 0, size)
	for len(data) < size {
		if err := t.nc.Publish(t.out, nil); err != nil {
			return nil, err
		}
		chunk, err := t.next(ctx)
		if err != nil {
			return nil, err
		}
		if len(chunk) != min(chunkSize, size-len(data)) {
			return nil, errTransferBroken
		}
		data = append(data, chunk...)
	}
	return data, nil
}

// throughServer has the server of a confined connection do an operation, and retries until it
// answers or ctx ends.
func (o *Objects) throughServer(ctx context.Context, op, name string, data []byte) ([]byte, error) {
	for wait := retryWait; ; wait = min(2*wait, time.Second) {
		fetched, err := o.conn.requestTransfer(ctx, transferRequest{ID: rand.Uint64(), Op: op, Name: name, Size: len(data)}, data)
		if _, answered := errors.AsType[*transferError](err); answered || err == nil {
			return fetched, err
		}
		if o.conn.nc.IsClosed() {
			return nil, o.wrapError(op, name, err)
		}

		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, o.wrapError(op, name, errors.Join(context.Cause(ctx), err))
		}
	}
}

func (c *Conn) requestTransfer(ctx context.Context, q transferRequest, data []byte) ([]byte, error) {
	select {
	case c.claim.transfers <- struct{}{}:
		defer func() { <-c.claim.transfers }()
	case <-ctx.Done():
		return nil, errTransferBroken
	}
	ctx, cancel := context.WithTimeout(ctx, objectTimeout)
	defer cancel()

	reconnects := c.nc.Stats().Reconnects
	t, err := c.openTransfer(fetchPrefix, uploadPrefix, c.Life(), q.ID, func() bool { return c.nc.Stats().Reconnects != reconnects })
	if err != nil {
		return nil, err
	}
	defer t.close()

	request, _ := json.Marshal(q) // strings and numbers
	if err := c.Publish(transferSubject, request); err != nil {
		return nil, err
	}
	if err := t.send(ctx, data); err != nil {
		return nil, err
	}

	var result transferResult
	answer, err := t.next(ctx)
	if err == nil {
		err = json.Unmarshal(answer, &result)
	}
	switch kinds := transferErrors(); {
	case err != nil:
		return nil, err
	case result.Error != "":
		return nil, &transferError{result.Error, kinds[min(result.Kind, len(kinds)-1)]}
	}
	return t.fetch(ctx, result.Size)
}

// queueTransfer starts a goroutine that serves a request when it is its turn.
func (a *admission) queueTransfer(c *client, request []byte) error {
	var q transferRequest
	if len(request) > maxTransferRequest || json.Unmarshal(request, &q) != nil || q.Size < 0 || q.Size > MaxObject+sealed.Overhead {
		return errors.New("a malformed request for a large value")
	}
	if c.account.waitingTransfers.Load() >= maxWaitingTransfers {
		return errors.New("its identity waits for too many large values")
	}

	weight := int32(1 + len(request)/requestUnit)
	c.account.waitingTransfers.Add(weight)
	a.wg.Go(func() {
		defer c.account.waitingTransfers.Add(-weight)
		ctx, cancel := context.WithTimeout(a.ctx, objectTimeout)
		defer cancel()

		for _, semaphore := range []chan struct{}{c.account.transfers, a.transfers} {
			select {
			case semaphore <- struct{}{}:
				defer func() { <-semaphore }()
			case <-ctx.Done():
				return
			}
		}
		a.serveTransfer(ctx, c.sender, q)
	})
	return nil
}

// serveTransfer serves a request. If it gives up, the client asks again.
func (a *admission) serveTransfer(ctx context.Context, s *Sender, q transferRequest) {
	var t *transfer
	t, err := a.storeConn.openTransfer(uploadPrefix, fetchPrefix, s.Life, q.ID, func() bool { return !a.nats.GlobalAccount().SubscriptionInterest(t.out) })
	if err != nil {
		return
	}
	defer t.close()

	_ = t.in.SetPendingLimits(2, 2*chunkSize) // a client sends only what it is asked for
	data, err := t.fetch(ctx, q.Size)
	if err != nil {
		return
	}
	data, err = a.useStore(ctx, s, q, data)
	if ctx.Err() != nil {
		return
	}

	result := transferResult{Size: len(data)}
	if err != nil {
		data, result.Error = nil, err.Error()
		result.Kind = max(0, slices.IndexFunc(transferErrors(), func(kind error) bool { return errors.Is(err, kind) }))
	}
	answer, _ := json.Marshal(result) // strings and numbers
	if t.nc.Publish(t.out, answer) == nil {
		_ = t.send(ctx, data)
	}
}

func (a *admission) useStore(ctx context.Context, s *Sender, q transferRequest, data []byte) ([]byte, error) {
	log, err := a.policy.ObjectLog(s, q.Name)
	if err != nil {
		return nil, err
	}

	entry, _ := a.stores.LoadOrStore(log, a.storeConn.Objects(log))
	switch store := entry.(*Objects); q.Op {
	case "put":
		return nil, store.Put(ctx, q.Name, data)
	case "get":
		return store.Get(ctx, q.Name)
	case "delete":
		return nil, store.Delete(ctx, q.Name)
	}
	return nil, fmt.Errorf("there is no operation %q on large values", q.Op)
}
