package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// copyWindow is how many bytes of records a Copier sends before it waits for them to be stored.
const copyWindow = 4 << 20

// copyTimeout limits each wait of a Copier for a server.
const copyTimeout = time.Minute

// errCopied ends a reading at the last record that is wanted.
var errCopied = errors.New("copied")

// A Copier copies a log that is in use, and its objects, to another server. It only reads from
// the source. Each call adds what the copy still lacks. A Copier is not safe for concurrent use.
type Copier struct {
	from      CopySource
	to        *Log
	toObjects *Objects

	next    uint64          // number of the next record to copy
	objects map[string]bool // names of the objects in the copy
}

// NewCopier creates an empty log at to. It returns ErrGone if from has no such log.
func NewCopier(ctx context.Context, from, to *Conn, cfg LogConfig) (*Copier, error) {
	return NewCopierFrom(ctx, from.Source(cfg), to, cfg)
}

// NewCopierFrom is NewCopier for a source that need not be a server.
func NewCopierFrom(ctx context.Context, source CopySource, to *Conn, cfg LogConfig) (*Copier, error) {
	bounds, err := source.Bounds(ctx)
	if err != nil {
		return nil, err
	}

	if cfg.Replicas > 1 { // every replica, also one that is added later, then knows where the log begins
		cfg.First = bounds.First
	}
	target, err := OpenLog(ctx, to, cfg)
	if err != nil {
		return nil, err
	}
	return &Copier{
		from: source, to: target, toObjects: to.Objects(cfg.Name),
		next: max(cfg.First, 1), objects: map[string]bool{},
	}, nil
}

// CopyLog creates a log at to, and copies the records of source into it.
func CopyLog(ctx context.Context, source RecordSource, to *Conn, cfg LogConfig) error {
	type withoutObjects struct {
		RecordSource
		*Objects // nil: CopyRecords does not use them
	}
	c, err := NewCopierFrom(ctx, withoutObjects{RecordSource: source}, to, cfg)
	if err != nil {
		return err
	}
	return c.CopyRecords(ctx)
}

// CopyRecords copies all records that the source held at one moment during the call. They keep
// their numbers. If a purge at the source overtakes the copying, it starts again behind the purge.
func (c *Copier) CopyRecords(ctx context.Context) error {
	for {
		bounds, err := c.from.Bounds(ctx)
		if err != nil {
			return err
		}

		if c.next < bounds.First {
			// Purging beyond its end empties the copy and sets the number of its next record.
			if err := c.to.Purge(ctx, bounds.First); err != nil {
				return err
			}
			c.next = bounds.First
		}

		if err := c.copyThrough(ctx, bounds.Last); !errors.Is(err, ErrTruncated) {
			return err
		}
	}
}

// Resume prepares another call of CopyRecords after one that has failed, for example because the
// replicas of the copy elected another leader. A record that arrives late does no harm: it is
// stored only under its own number.
func (c *Copier) Resume(ctx context.Context) error {
	c.to.js.CleanupPublisher()
	return c.to.retry(ctx, func() (again bool, err error) {
		last, err := c.to.Last(ctx)
		c.next = last + 1
		return true, err
	})
}

// copyThrough copies the records up to and including last.
func (c *Copier) copyThrough(ctx context.Context, last uint64) error {
	var pending []jetstream.PubAckFuture
	pendingBytes := 0
	flush := func() error {
		sent := pending
		pending, pendingBytes = nil, 0
		return awaitStored(ctx, sent)
	}

	copyRecord := func(seq uint64, data []byte) error {
		if seq > last {
			return errCopied
		}
		ack, err := c.to.js.PublishAsync(c.to.cfg.Subject, data, jetstream.WithExpectLastSequence(seq-1))
		if err != nil {
			return err
		}

		c.next = seq + 1
		pending, pendingBytes = append(pending, ack), pendingBytes+len(data)
		if len(pending) < readBatch && pendingBytes < copyWindow {
			return nil
		}
		return flush()
	}

	// One reading may end early: the replica that answers may be behind, or busy.
	for progressed := time.Now(); c.next <= last; {
		before := c.next
		_, err := c.from.Read(ctx, c.next, copyRecord)
		if flushErr := flush(); flushErr != nil {
			return flushErr
		}

		switch {
		case err != nil && !errors.Is(err, errCopied) && !errors.Is(err, ErrUnavailable):
			return err
		case c.next > before:
			progressed = time.Now()
		case time.Since(progressed) > copyTimeout:
			return fmt.Errorf("reading record %d: %w", c.next, ErrUnavailable)
		default:
			select {
			case <-time.After(firstRecordTimeout):
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	}
	return nil
}

// awaitStored waits for the acknowledgements of records, and returns the first error.
func awaitStored(ctx context.Context, acks []jetstream.PubAckFuture) error {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()

	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			return fmt.Errorf("writing the copy: %w", err)
		case <-ctx.Done():
			return fmt.Errorf("writing the copy: %w", context.Cause(ctx))
		}
	}
	return nil
}

// CopyObjects copies the objects that the source has and the copy lacks. It skips an object that
// is deleted meanwhile. A name must always stand for the same content.
func (c *Copier) CopyObjects(ctx context.Context) error {
	listCtx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	all, err := c.from.List(listCtx)
	if err != nil {
		return err
	}

	for _, o := range all {
		if c.objects[o.Name] {
			continue
		}
		if err := c.copyObject(ctx, o.Name); err != nil {
			return err
		}
	}
	return nil
}

func (c *Copier) copyObject(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()

	data, err := c.from.Get(ctx, name)
	if errors.Is(err, ErrNoObject) {
		return nil
	}
	if err == nil {
		err = c.toObjects.Put(ctx, name, data)
	}
	c.objects[name] = err == nil
	return err
}

// AppendAll appends records after the one with the number last, and waits until they are stored.
func (l *Log) AppendAll(ctx context.Context, last uint64, records ...[]byte) error {
	var acks []jetstream.PubAckFuture
	for i, data := range records {
		ack, err := l.js.PublishAsync(l.cfg.Subject, data, jetstream.WithExpectLastSequence(last+uint64(i)))
		if err != nil {
			return err
		}
		acks = append(acks, ack)
	}
	return awaitStored(ctx, acks)
}
