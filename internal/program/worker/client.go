// Package worker has both clients of a hub's pool: the standing worker, and the uploader that asks
// for workers on behalf of a run. Package pool has the hub's side and the messages.
//
//	err := worker.Run(ctx, worker.Config{Hub: hub, Patterns: []string{"render*"}, …})
//
//	uploader, err := worker.DialUploader(ctx, hub, progress)
//	err = uploader.Offer(ctx, offer, program, hasBegun)
//
// # Guarantees
//
// A worker executes only files whose hash is that of the offer. It runs each member in an agent of
// the uploader's own release, and no member outlives its worker.
//
// # Failures
//
// Both clients repeat their messages until a hub answers, so they outlive a restart of the hub.
package worker

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/net/broker"
)

const platform = runtime.GOOS + "/" + runtime.GOARCH

const (
	connectTimeout = 30 * time.Second
	byeTimeout     = time.Second

	// A piece is sent or asked for again after firstRetry, and then ever less often: on a slow
	// link, the copies would hold up the original.
	firstRetry, lastRetry = 2 * time.Second, 16 * time.Second
)

// Hub says how to reach the hubs of a cluster. The fields are those of relay.Config.
type Hub struct{ URLs, Token, Credentials, TLS, Cluster string }

// A client is a connection to the pool.
type client struct {
	conn    *broker.Conn
	subject string
	id      uint64
	hubName string // for messages

	// answers drops what does not fit, since all is repeated. It has room for a burst of news.
	answers chan pool.Answer
}

// dial connects with a claim, which needs the given right.
func dial(ctx context.Context, hub Hub, claim, right string, notify func(format string, args ...any)) (*client, error) {
	token, err := address.Token(hub.Token)
	if err != nil {
		return nil, err
	}
	prefix := "dg." + cmp.Or(hub.Cluster, "default")
	c := &client{subject: pool.Subject(prefix), id: rand.Uint64() | 1, hubName: address.Redact(hub.URLs), answers: make(chan pool.Answer, 256)}

	var once sync.Once
	c.conn, err = broker.Dial(ctx, broker.ConnConfig{
		URLs: hub.URLs, Token: token, Credentials: hub.Credentials, TLS: hub.TLS, Claim: claim, Right: right, Name: claim,
		Logger:  slog.New(slog.DiscardHandler),
		OnRetry: func(cause error) { once.Do(func() { notify("no hub responds at %s yet: %v", c.hubName, cause) }) },
	})
	if err != nil {
		return nil, err
	}

	if c.conn.Confined() {
		c.id = c.conn.Life()
	}
	if _, err := c.conn.Subscribe(ledger.ProgramAnswerSubject(prefix, c.id), c.queueAnswer); err != nil {
		c.conn.Close()
		return nil, err
	}
	return c, nil
}

func (c *client) queueAnswer(message []byte) {
	if answer, ok := pool.ParseAnswer(bytes.Clone(message)); ok {
		select {
		case c.answers <- answer:
		default:
		}
	}
}

func (c *client) send(r pool.Request) {
	r.From = c.id
	_ = c.conn.Publish(c.subject, r.Encode()) // it is repeated
}

// sayBye sends a last request. Without it the hub would wait for the lease.
func (c *client) sayBye(ctx context.Context, r pool.Request) {
	r.Bye = true
	c.send(r)

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), byeTimeout)
	defer cancel()
	if c.conn.Up() {
		_ = c.conn.Flush(ctx)
	}
}

// unanswered says that the server is there, but no hub's pool.
func (c *client) unanswered(cluster string) string {
	return fmt.Sprintf("no hub of the cluster %q responds at %s: is it down, or too old to have workers?", cmp.Or(cluster, "default"), c.hubName)
}
