package broker

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// The NATS client sends an object in chunks, all from one buffer. If the stream has no leader at that moment,
// the client later resends each chunk from that buffer, which holds the last one by then. It reports success,
// and the object can never be read. The client has no option against this, but it waits before it resends.
// So only an upload that has taken that long can be damaged.

// chunkBytes is the size of the NATS client's chunks.
const chunkBytes = 128 << 10

// putChecked uploads an object until it is known to be intact.
func (o *Objects) putChecked(ctx context.Context, name string, data []byte) error {
	for {
		var took time.Duration
		err := o.withRetry(ctx, "put", name, true, func(ctx context.Context, s jetstream.ObjectStore) error {
			began := time.Now()
			_, err := s.PutBytes(ctx, name, data)
			took = time.Since(began)
			return err
		})
		if err != nil || len(data) <= chunkBytes || took < jetstream.DefaultPubRetryWait {
			return err
		}

		if intact, err := o.holds(ctx, name, data); intact || err != nil {
			return err
		}
	}
}

// holds reports whether reading an object that was just put yields data.
func (o *Objects) holds(ctx context.Context, name string, data []byte) (intact bool, err error) {
	began := time.Now()
	err = o.withRetry(ctx, "put", name, false, func(ctx context.Context, s jetstream.ObjectStore) error {
		stored, err := readObject(ctx, s, name)
		missing := errors.Is(err, jetstream.ErrObjectNotFound)
		switch {
		case missing && time.Since(began) < replicationGrace:
			return errNotSeenYet
		case missing, errors.Is(err, jetstream.ErrDigestMismatch):
			return nil
		}
		intact = err == nil && bytes.Equal(stored, data)
		return err
	})
	return intact, err
}
