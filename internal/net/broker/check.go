package broker

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"reflect"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"
)

// CheckEnd returns ErrDamaged if the log counts records at its end that it does not hold. NATS
// keeps the number of the last record in an index, which outlives a file that is lost or cut.
// While the log does not answer, CheckEnd retries until ctx ends.
func (l *Log) CheckEnd(ctx context.Context) error {
	return l.retry(ctx, func() (again bool, err error) {
		last, err := l.Last(ctx)
		if err != nil || last == 0 {
			return !errors.Is(err, ErrGone), err
		}

		exists, err := l.hasRecord(ctx, last)
		if err != nil || exists {
			return true, l.wrapError(err)
		}
		return false, fmt.Errorf("log %s: %w: it lacks its last one, %d", l.cfg.Name, ErrDamaged, last)
	})
}

// Check reads every object, and returns an error if one is incomplete or has changed. Nobody may
// change the objects meanwhile, and all replicas must be up to date.
func (o *Objects) Check(ctx context.Context) error {
	all, err := o.List(ctx)
	if err != nil {
		return err
	}
	for _, object := range all {
		if err := o.checkObject(ctx, object.Name); err != nil {
			return err
		}
	}
	return nil
}

func (o *Objects) checkObject(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()

	var damage error
	err := o.withRetry(ctx, "check", name, false, func(ctx context.Context, s jetstream.ObjectStore) error {
		info, err := s.GetInfo(ctx, name)
		if err != nil {
			return err
		}

		// A reader would wait for missing chunks, so they are counted first.
		stream, err := o.js.Stream(ctx, ObjectStream(o.log))
		if err != nil {
			return err
		}
		subject := chunkSubjectOf(info)
		state, err := stream.Info(ctx, jetstream.WithSubjectFilter(subject))
		if err != nil {
			return err
		}
		if have := state.State.Subjects[subject]; have < uint64(info.Chunks) {
			damage = fmt.Errorf("the large value %s has %d of its %d parts", name, have, info.Chunks)
			return nil
		}

		if _, err = s.GetBytes(ctx, name); errors.Is(err, jetstream.ErrDigestMismatch) {
			damage, err = fmt.Errorf("the large value %s has a wrong checksum", name), nil
		}
		return err
	})
	return errors.Join(err, damage)
}

// OwnBounds returns the numbers of the first and the last record in this server's own copy of a
// stream. A client cannot ask for that: any replica may answer. ok is false without such a copy.
func (s *Server) OwnBounds(stream string) (first, last uint64, ok bool) {
	store := streamStores(s.nats.GlobalAccount())[stream]
	if store == nil {
		return 0, 0, false
	}

	var state server.StreamState
	store.FastState(&state)
	return state.FirstSeq, state.LastSeq, true
}

// ReadOwn reads this server's own copy of a stream, if it has one, and returns an error if a record
// fails its checksum. A client would wait for such a record. Nobody may change the stream meanwhile.
func (s *Server) ReadOwn(stream string) error {
	store := streamStores(s.nats.GlobalAccount())[stream]
	if store == nil {
		return nil
	}
	var state server.StreamState
	store.FastState(&state)

	var buffer server.StoreMsg
	for n, seq := uint64(0), state.FirstSeq; n < state.Msgs; n++ {
		_, at, err := store.LoadNextMsg(">", true, seq, &buffer)
		if err != nil {
			return fmt.Errorf("stream %s: %d of its %d records can be read: %w", stream, n, state.Msgs, err)
		}
		seq = at + 1
	}
	return nil
}

// OwnChecksum returns a checksum of the records from first to last in this server's own copy of a
// stream, and their size in bytes. ok is false if the copy lacks one of them.
func (s *Server) OwnChecksum(stream string, first, last uint64) (sum uint32, size int, ok bool) {
	store := streamStores(s.nats.GlobalAccount())[stream]
	if store == nil {
		return 0, 0, false
	}

	var buffer server.StoreMsg
	for seq := first; seq <= last; seq++ {
		m, err := store.LoadMsg(seq, &buffer)
		if err != nil {
			return 0, 0, false
		}
		data := fieldOf[[]byte](privateOf(reflect.ValueOf(m)), "msg")
		if data == nil {
			return 0, 0, false
		}
		sum, size = crc32.Update(sum, crc32.IEEETable, *data), size+len(*data)
	}
	return sum, size, true
}
