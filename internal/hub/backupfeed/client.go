package backupfeed

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/net/broker"
)

const (
	repeatEvery = 100 * time.Millisecond // how soon a new writer hears a request
	patience    = 3 * time.Second        // without a message from the writer, until a request fails
)

// Errors of a request that has no complete answer. Both wrap broker.ErrUnavailable.
var (
	ErrNoAnswer = fmt.Errorf("no hub responds to the backup: %w", broker.ErrUnavailable)
	errGarbled  = fmt.Errorf("a part of the hub's response was lost: %w", broker.ErrUnavailable)
)

// A Client reads from the ledger's writer. It implements broker.CopySource, and is not safe for concurrent use.
type Client struct {
	Progress Progress // is sent with each request

	conn        *broker.Conn
	subject     string
	id, number  uint64
	parts       chan part
	unsubscribe func()

	// listed has the names of the latest List or ValuesAfter, each with the cursor of its page.
	listed map[string]broker.ObjectCursor
}

// NewClient returns a client of the cluster with a prefix. After nil, the caller must call Close.
func NewClient(conn *broker.Conn, prefix string) (c *Client, err error) {
	// There is room for a window, and for the rest of one that was given up.
	c = &Client{conn: conn, subject: Subject(prefix), id: rand.Uint64(), parts: make(chan part, 3*windowBytes/partBytes)}
	if conn.Confined() {
		c.id = conn.Life()
	}

	c.unsubscribe, err = conn.Subscribe(AnswerSubject(prefix, c.id), func(data []byte) {
		if p, ok := parsePart(data); ok {
			select {
			case c.parts <- p:
			default: // the request fails, and is repeated
			}
		}
	})
	return c, err
}

// Close ends the client, but not its connection.
func (c *Client) Close() { c.unsubscribe() }

// Report sends Progress to the hubs. It may be lost.
func (c *Client) Report() { c.send(&request{Op: opReport}) }

func (c *Client) send(q *request) {
	q.From, q.Number, q.Progress = c.id, c.number, c.Progress
	data, _ := json.Marshal(q)          // strings and numbers cannot fail
	_ = c.conn.Publish(c.subject, data) // it is repeated
}

// call sends a request, and returns its answer.
func (c *Client) call(ctx context.Context, q request) (a answer, err error) {
	var data []byte
	for total := uint64(1); uint64(len(data)) < total; q = (request{Op: opMore}) {
		if data, total, err = c.fetchWindow(ctx, &q, data); err != nil {
			return a, err
		}
	}

	r := binenc.NewReader(data)
	if json.Unmarshal(r.Bytes(), &a) != nil {
		return a, errGarbled
	}
	if a.body = r.Rest(); a.Error != "" {
		kinds := knownErrors()
		return a, &hubError{a.Error, kinds[min(max(a.Kind, 0), len(kinds)-1)]}
	}
	return a, nil
}

// hubError is an error at the writer.
type hubError struct {
	text string
	kind error
}

func (e *hubError) Error() string { return e.text }
func (e *hubError) Unwrap() error { return e.kind }

// fetchWindow appends a window of an answer to data, and returns the size of the whole answer.
func (c *Client) fetchWindow(ctx context.Context, q *request, data []byte) (_ []byte, total uint64, err error) {
	c.number++
	c.send(q)
	repeat := time.NewTicker(repeatEvery)
	defer repeat.Stop()

	var server uint64
	for heard, end := time.Now(), len(data)+windowBytes; ; {
		select {
		case <-ctx.Done():
			return nil, 0, context.Cause(ctx)
		case <-repeat.C:
			if time.Since(heard) > patience {
				return nil, 0, ErrNoAnswer
			}
			c.send(q)
		case p := <-c.parts:
			if p.number != c.number || server != 0 && p.server != server {
				continue
			}
			if heard = time.Now(); len(p.data) == 0 {
				continue
			}
			if p.offset != uint64(len(data)) {
				return nil, 0, errGarbled
			}

			data = slices.Grow(data, max(int(p.total)-len(data), 0))
			server, data = p.server, append(data, p.data...)
			if len(data) >= end || uint64(len(data)) >= p.total {
				return data, p.total, nil
			}
		}
	}
}

// Position returns where the log is now.
func (c *Client) Position(ctx context.Context) (Position, error) {
	a, err := c.call(ctx, request{Op: opBounds})
	return a.Position, err
}

// Records returns a few megabytes of records, starting at from (0: the oldest). With onlyMark, the first of them has
// only its replica.Mark. It returns broker.ErrTruncated if from was purged.
func (c *Client) Records(ctx context.Context, from uint64, onlyMark bool) ([]Record, Position, error) {
	a, err := c.call(ctx, request{Op: opRecords, Seq: from, OnlyMark: onlyMark})
	if err != nil {
		return nil, a.Position, err
	}

	records, ok := ParseRecords(a.body)
	if !ok || len(records) > 0 && from != 0 && records[0].Seq != from {
		return nil, a.Position, errGarbled
	}
	return records, a.Position, nil
}

// ValuesAfter returns a page of the large values that were put after a cursor, and still exist.
func (c *Client) ValuesAfter(ctx context.Context, after broker.ObjectCursor) (Values, Position, error) {
	a, err := c.call(ctx, request{Op: opValues, After: after})
	c.listed = map[string]broker.ObjectCursor{}
	for _, name := range a.Names {
		c.listed[name] = after
	}
	return a.Values, a.Position, err
}

// RequestSnapshot is replica.Ledger.RequestSnapshot at the writer.
func (c *Client) RequestSnapshot(ctx context.Context, after uint64) error {
	_, err := c.call(ctx, request{Op: opSnapshot, Seq: after})
	return err
}

// failoverTries is how often the methods of a broker.CopySource send a request. A Copier expects them to outlast a failover.
const failoverTries = 3

func (c *Client) callPatiently(ctx context.Context, q request) (a answer, err error) {
	for range failoverTries {
		if a, err = c.call(ctx, q); !errors.Is(err, broker.ErrUnavailable) {
			break
		}
	}
	return a, err
}

// Bounds implements broker.CopySource. It sets only First and Last.
func (c *Client) Bounds(ctx context.Context) (broker.Bounds, error) {
	a, err := c.callPatiently(ctx, request{Op: opBounds})
	return broker.Bounds{First: a.First, Last: a.Last}, err
}

// Read implements broker.CopySource.
func (c *Client) Read(ctx context.Context, from uint64, f func(seq uint64, data []byte) error) (next uint64, err error) {
	records, _, err := c.Records(ctx, from, false)
	for _, r := range records {
		if err := f(r.Seq, r.Data); err != nil {
			return r.Seq, err
		}
		from = r.Seq + 1
	}
	return from, err
}

// List implements broker.CopySource. It sets only the names.
func (c *Client) List(ctx context.Context) (all []broker.ObjectInfo, err error) {
	c.listed = map[string]broker.ObjectCursor{}
	for a := (answer{}); !a.Done; {
		after := a.Next
		if a, err = c.callPatiently(ctx, request{Op: opValues, After: after}); err != nil {
			return nil, err
		}
		for _, name := range a.Names {
			all, c.listed[name] = append(all, broker.ObjectInfo{Name: name}), after
		}
	}
	return all, nil
}

// Get implements broker.CopySource. For a name of the latest List or ValuesAfter, broker.ErrNoObject means that the
// value was deleted.
func (c *Client) Get(ctx context.Context, name string) ([]byte, error) {
	for range failoverTries {
		a, err := c.callPatiently(ctx, request{Op: opValue, Name: name})
		after, wasListed := c.listed[name]
		if !errors.Is(err, broker.ErrNoObject) || !wasListed {
			return a.body, err
		}

		// Any replica may have answered, but the leader makes the lists. A page only loses names, so one is enough.
		page, listErr := c.callPatiently(ctx, request{Op: opValues, After: after})
		if listErr != nil || !slices.Contains(page.Names, name) {
			return nil, cmp.Or(listErr, err)
		}
	}
	return nil, fmt.Errorf("a replica of the large values lags: %w", broker.ErrUnavailable)
}
