package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// A RecordSource is a log, as a Copier reads it. The methods are those of Log.
type RecordSource interface {
	Bounds(ctx context.Context) (Bounds, error)
	Read(ctx context.Context, from uint64, f func(seq uint64, data []byte) error) (next uint64, err error)
}

// A CopySource is a log with its objects. The further methods are those of Objects.
type CopySource interface {
	RecordSource
	List(ctx context.Context) ([]ObjectInfo, error)
	Get(ctx context.Context, name string) ([]byte, error)
}

// Source is the CopySource of a log on a server.
type Source struct {
	*Log
	*Objects
}

// Source returns a log and its objects for reading. Unlike OpenLog it does no I/O, and creates no missing log.
func (c *Conn) Source(cfg LogConfig) Source {
	js, _ := jetstream.New(c.nc) // only options can fail
	return Source{&Log{conn: c, cfg: cfg, js: js}, c.Objects(cfg.Name)}
}

// ReadTimed is Read, but also passes the time at which the log's leader stored each record.
func (l *Log) ReadTimed(ctx context.Context, from uint64, f func(seq uint64, stored time.Time, data []byte) error) (next uint64, err error) {
	return l.readMessages(ctx, from, NoEnd, func(seq uint64, m *nats.Msg) error {
		stored, err := time.Parse(time.RFC3339Nano, m.Header.Get("Nats-Time-Stamp"))
		if err != nil {
			return fmt.Errorf("log %s: record %d has no time: %w", l.cfg.Name, seq, err)
		}
		return f(seq, stored, m.Data)
	})
}

// An ObjectCursor is a position in the order in which objects were put. The zero value precedes all objects.
type ObjectCursor struct {
	Created int64  `json:"created"` // identifies the store, since a restored one numbers its objects differently
	Seq     uint64 `json:"seq"`
}

// leaderTimeout limits a question to the leader of the objects. During an election it is never answered.
const leaderTimeout = 500 * time.Millisecond

// PutAfter calls f with each object that exists and was put after a cursor, until f returns false. It returns the
// cursor for the next call, and reports whether it has reached the end. Unlike List it asks the store's leader, so it
// sees every Put that returned before the call.
func (s Source) PutAfter(ctx context.Context, after ObjectCursor, f func(ObjectInfo) bool) (next ObjectCursor, done bool, err error) {
	lookupCtx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	stream, err := s.Log.js.Stream(lookupCtx, ObjectStream(s.log))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return ObjectCursor{}, true, nil
	}
	if err != nil {
		return after, false, s.Objects.wrapError("list", "", err)
	}

	info := stream.CachedInfo()
	end := ObjectCursor{info.Created.UnixNano(), info.State.LastSeq}
	if next = after; after.Created != end.Created || after.Seq > end.Seq {
		next = ObjectCursor{Created: end.Created}
	}

	for next.Seq < end.Seq {
		object, seq, err := s.describeNext(ctx, next.Seq+1)
		if err != nil {
			return after, false, s.Objects.wrapError("list", "", err)
		}
		if object == nil || seq > end.Seq {
			break
		}

		next.Seq = seq
		if !object.Deleted && !f(ObjectInfo{Name: givenName(object), Size: object.Size}) {
			return next, false, nil
		}
	}
	return end, true, nil
}

// describeNext returns the first description of an object at or after seq, or nil.
func (s Source) describeNext(ctx context.Context, seq uint64) (object *jetstream.ObjectInfo, at uint64, err error) {
	request := fmt.Appendf(nil, `{"seq":%d,"next_by_subj":"$O.%s.M.>"}`, seq, s.log)
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	reply, err := s.Log.conn.nc.RequestWithContext(ctx, "$JS.API.STREAM.MSG.GET."+ObjectStream(s.log), request)
	if err != nil {
		return nil, 0, err
	}

	var answer struct {
		Error   *jetstream.APIError `json:"error"`
		Message struct {
			Seq  uint64 `json:"seq"`
			Data []byte `json:"data"`
		} `json:"message"`
	}
	switch err := json.Unmarshal(reply.Data, &answer); {
	case err != nil:
		return nil, 0, err
	case answer.Error == nil:
		object = new(jetstream.ObjectInfo)
		return object, answer.Message.Seq, json.Unmarshal(answer.Message.Data, object)
	case answer.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound:
		return nil, 0, nil
	}
	return nil, 0, answer.Error
}
