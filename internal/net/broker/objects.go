package broker

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/distgear/distgear/internal/base/sealed"
)

// ErrNoObject means that nothing is stored under a name.
var ErrNoObject = errors.New("no such object is stored")

// MaxObject is how large a stored object may be, in bytes, before it is sealed.
const MaxObject = 64 << 20

// Objects stores data that is too large for messages. It belongs to a log, and has the same kind of
// storage and number of replicas. The first Put creates it. It is safe for concurrent use.
type Objects struct {
	conn *Conn
	log  string

	attemptTimeout time.Duration // for tests: replaces objectTimeout

	// opening has an element while a call looks the bucket up. Other calls wait for that, but only as long as their
	// contexts allow, so mu is never held across a request.
	opening chan struct{}

	mu           sync.Mutex
	js           jetstream.JetStream   // nil before the first use
	bucket       jetstream.ObjectStore // nil until it has been looked up
	replicaCount int                   // of the bucket
}

// Objects returns the object store of the named log. It does no I/O.
func (c *Conn) Objects(log string) *Objects {
	return &Objects{conn: c, log: log, opening: make(chan struct{}, 1)}
}

// ObjectInfo describes a stored object.
type ObjectInfo struct {
	Name string
	Size uint64
	At   time.Time // when it was put, by the server's clock
}

// Put stores data under a name, replacing any older object. Nil means that the object is as safe as
// a record of the log. While the servers do not answer, Put retries until ctx ends.
func (o *Objects) Put(ctx context.Context, name string, data []byte) error {
	if sealed.PlainSize(data) > MaxObject {
		return fmt.Errorf("an object of %d bytes: at most %d are stored", len(data), MaxObject)
	}
	if o.conn.Confined() {
		_, err := o.throughServer(ctx, "put", name, data)
		return err
	}
	return o.putChecked(ctx, name, data)
}

// Create creates the store if it does not exist, as the first Put does.
func (o *Objects) Create(ctx context.Context) error {
	return o.withRetry(ctx, "create", "", true, func(context.Context, jetstream.ObjectStore) error { return nil })
}

// replicationGrace is how long a stored object may remain invisible at a replica.
const replicationGrace = time.Second

// Get returns the object stored under a name, or ErrNoObject. While the servers do not answer, it
// retries until ctx ends.
func (o *Objects) Get(ctx context.Context, name string) (data []byte, err error) {
	if o.conn.Confined() {
		return o.throughServer(ctx, "get", name, nil)
	}

	began := time.Now()
	err = o.withRetry(ctx, "get", name, false, func(ctx context.Context, s jetstream.ObjectStore) error {
		data, err = readObject(ctx, s, name)
		if errors.Is(err, jetstream.ErrObjectNotFound) && o.replicas() > 1 && time.Since(began) < replicationGrace {
			err = errNotSeenYet
		}
		return err
	})
	return data, err
}

// readObject is ObjectStore.GetBytes, except that it also returns if ctx is cancelled while no chunk comes.
func readObject(ctx context.Context, s jetstream.ObjectStore, name string) ([]byte, error) {
	polled := &polledContext{Context: ctx}
	object, err := s.Get(polled, name)
	if err != nil {
		return nil, err
	}
	defer object.Close()

	polled.reading.Store(true)
	var data bytes.Buffer
	if _, err := data.ReadFrom(object); err != nil {
		return nil, err
	}
	return data.Bytes(), nil
}

// A polledContext has a deadline that is always near while an object is read. nats.go 1.56 waits for a chunk until
// the deadline, and only then looks whether the context has ended. If it has not, the read goes on.
type polledContext struct {
	context.Context //nolint:containedctx // the type is itself a context

	reading atomic.Bool
}

// Deadline implements context.Context.
func (c *polledContext) Deadline() (time.Time, bool) {
	if c.reading.Load() {
		return time.Now().Add(100 * time.Millisecond), true
	}
	return c.Context.Deadline()
}

// errNotSeenYet makes withRetry try again.
var errNotSeenYet = errors.New("not seen yet")

// Delete removes an object, if it exists.
func (o *Objects) Delete(ctx context.Context, name string) error {
	if o.conn.Confined() {
		_, err := o.throughServer(ctx, "delete", name, nil)
		return err
	}

	var stored string
	err := o.withRetry(ctx, "delete", name, false, func(ctx context.Context, s jetstream.ObjectStore) (err error) {
		if stored, err = o.storedName(ctx, name); err != nil {
			return err
		}
		return s.Delete(ctx, stored)
	})
	if errors.Is(err, ErrNoObject) {
		return nil
	}
	if err != nil {
		return err
	}

	// Purge the deletion marker, which would otherwise stay for ever.
	stream, err := o.js.Stream(ctx, ObjectStream(o.log))
	if err == nil {
		err = stream.Purge(ctx, jetstream.WithPurgeSubject(o.metaSubject(stored)))
	}
	return o.wrapError("delete", name, err)
}

// ObjectStream returns the name of the stream that holds the objects of a log.
func ObjectStream(log string) string { return "OBJ_" + log }

// listStallTimeout is how long List waits for the next entry before it starts again. If the last
// object is deleted during the listing, the end of the list is never signalled.
const listStallTimeout = time.Second

// List returns the stored objects. A store that has not been created yet has none.
func (o *Objects) List(ctx context.Context) (all []ObjectInfo, err error) {
	err = o.withRetry(ctx, "list", "", false, func(ctx context.Context, s jetstream.ObjectStore) error {
		w, err := s.Watch(ctx, jetstream.IgnoreDeletes())
		if err != nil {
			return err
		}
		defer func() { _ = w.Stop() }() // the watcher is not used again

		all = all[:0]
		stuck := time.NewTimer(listStallTimeout)
		defer stuck.Stop()
		for {
			select {
			case i := <-w.Updates():
				if i == nil { // the end of the list
					return nil
				}
				all = append(all, ObjectInfo{givenName(i), i.Size, i.ModTime})
				stuck.Reset(listStallTimeout)
			case <-stuck.C:
				return errNotSeenYet
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	})
	if errors.Is(err, ErrNoObject) {
		return nil, nil
	}
	return all, err
}

// objectTimeout limits one attempt. It allows for the largest object on a slow network.
const objectTimeout = 30 * time.Second

// withRetry calls f with the bucket, and retries with backoff while the servers do not answer.
// op and name are for the error message; create is passed to openBucket.
func (o *Objects) withRetry(ctx context.Context, op, name string, create bool, f func(context.Context, jetstream.ObjectStore) error) error {
	for wait := 50 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		s, err := o.openBucket(ctx, create)
		if err == nil {
			err = o.attempt(ctx, s, f)
		}
		if err == nil || isPermanent(err) {
			return o.wrapError(op, name, err)
		}

		o.forgetBucket(s)
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return o.wrapError(op, name, errors.Join(context.Cause(ctx), err))
		}
	}
}

// attempt calls f once. Its context also ends when the connection is lost, because no answer comes then to what f
// has sent.
func (o *Objects) attempt(ctx context.Context, s jetstream.ObjectStore, f func(context.Context, jetstream.ObjectStore) error) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	bounded, cancel := context.WithTimeout(ctx, cmp.Or(o.attemptTimeout, objectTimeout))
	defer cancel()

	lost := o.conn.awaitLoss()
	watcher.Go(func() {
		select {
		case <-lost:
			cancel()
		case <-bounded.Done():
		}
	})

	err := f(bounded, s)
	if errors.Is(err, context.Canceled) && ctx.Err() == nil {
		return nats.ErrDisconnected // the caller has cancelled nothing
	}
	return err
}

// isPermanent reports whether a retry is useless after err.
func isPermanent(err error) bool {
	if errors.Is(err, jetstream.ErrObjectNotFound) ||
		errors.Is(err, jetstream.ErrBucketNotFound) ||
		errors.Is(err, nats.ErrConnectionClosed) ||
		errors.Is(err, jetstream.ErrJetStreamNotEnabled) ||
		errors.Is(err, jetstream.ErrJetStreamNotEnabledForAccount) ||
		isStorageError(err) {
		return true
	}
	return isRefusal(err) && !errors.Is(err, jetstream.ErrStreamNotFound)
}

// wrapError converts an error of the NATS client into one of this package, and names the operation.
func (o *Objects) wrapError(op, name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, jetstream.ErrObjectNotFound), errors.Is(err, jetstream.ErrBucketNotFound):
		err = ErrNoObject
	case errors.Is(err, jetstream.ErrJetStreamNotEnabled), errors.Is(err, jetstream.ErrJetStreamNotEnabledForAccount):
		err = fmt.Errorf("%w: the NATS server has no JetStream", ErrUnavailable)
	case isStorageError(err):
		err = fmt.Errorf("%w: %w (%s)", ErrStorage, err, openAdvice(err))
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
	default:
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}

	if name == "" {
		return fmt.Errorf("objects of %s: %s: %w", o.log, op, err)
	}
	return fmt.Errorf("object %s of %s: %s: %w", shortName(name), o.log, op, err)
}

// openBucket returns the bucket, which it looks up once. If create is set, it creates a missing one.
func (o *Objects) openBucket(ctx context.Context, create bool) (jetstream.ObjectStore, error) {
	select {
	case o.opening <- struct{}{}:
		defer func() { <-o.opening }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	s, err := o.knownBucket()
	if s != nil || err != nil {
		return s, err
	}

	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	s, err = o.js.ObjectStore(ctx, o.log)
	if errors.Is(err, jetstream.ErrBucketNotFound) && create {
		var log jetstream.Stream
		if log, err = o.js.Stream(ctx, o.log); err != nil {
			return nil, err
		}
		logCfg := log.CachedInfo().Config
		s, err = o.js.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{
			Bucket: o.log, Description: "what is too large for the log " + o.log, Storage: logCfg.Storage, Replicas: logCfg.Replicas,
		})
		if err == nil {
			_ = revokePreferredLeaderOf(ctx, o.js, ObjectStream(o.log)) // or else the servers' next snapshots do
		}
		if errors.Is(err, jetstream.ErrBucketExists) { // another process created it meanwhile
			s, err = o.js.ObjectStore(ctx, o.log)
		}
	}
	if err != nil {
		return nil, err
	}

	st, err := s.Status(ctx)
	if err != nil {
		return nil, err
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	o.bucket, o.replicaCount = longNames{s, o}, st.Replicas()
	return o.bucket, nil
}

// knownBucket returns the bucket, or nil if it is to be looked up. It sets js, which does not change afterwards.
func (o *Objects) knownBucket() (_ jetstream.ObjectStore, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.js == nil {
		o.js, err = jetstream.New(o.conn.nc, jetstream.WithDefaultTimeout(2*time.Second))
	}
	return o.bucket, err
}

func (o *Objects) replicas() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.replicaCount
}

// forgetBucket makes openBucket look the bucket up again: it may have been in the memory of a server
// that has stopped.
func (o *Objects) forgetBucket(s jetstream.ObjectStore) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.bucket == s {
		o.bucket = nil
	}
}
