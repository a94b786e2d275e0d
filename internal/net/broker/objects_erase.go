package broker

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// DeleteListed removes an object that List has returned. It spares one that was put under the same name since.
func (o *Objects) DeleteListed(ctx context.Context, listed ObjectInfo) error {
	return o.removeListed(ctx, listed, false)
}

// Erase is DeleteListed, but overwrites the object in the servers' files, where a deletion leaves it until its block is
// compacted. The servers rewrite a block for each chunk, so Erase is too slow for ordinary use. If it is interrupted,
// the object is listed as empty, and must be erased again.
func (o *Objects) Erase(ctx context.Context, listed ObjectInfo) error {
	return o.removeListed(ctx, listed, true)
}

func (o *Objects) removeListed(ctx context.Context, listed ObjectInfo, overwrite bool) error {
	err := o.withRetry(ctx, "delete", listed.Name, false, func(ctx context.Context, _ jetstream.ObjectStore) error {
		stream, err := o.js.Stream(ctx, ObjectStream(o.log))
		if err != nil {
			return err
		}

		// An object that lacks chunks counts as damage, so its description goes first.
		info, sequence, err := o.markRemoved(ctx, stream, listed, overwrite)
		if info == nil {
			return err
		}
		if overwrite {
			err = eraseChunks(ctx, stream, info)
		} else {
			err = stream.Purge(ctx, jetstream.WithPurgeSubject(chunkSubjectOf(info)))
		}
		if err != nil {
			return err
		}

		// A later object has other chunks, and a later description.
		return stream.Purge(ctx, jetstream.WithPurgeSubject(o.metaSubject(info.Name)), jetstream.WithPurgeSequence(sequence+1))
	})
	if errors.Is(err, ErrNoObject) {
		return nil
	}
	return err
}

// markRemoved replaces the description of an object by that of an empty one, which is deleted unless it staysListed.
// It returns that description and its sequence number, or nil if the object is gone or was replaced.
func (o *Objects) markRemoved(ctx context.Context, stream jetstream.Stream, listed ObjectInfo, staysListed bool) (*jetstream.ObjectInfo, uint64, error) {
	stored, err := o.storedName(ctx, listed.Name)
	if err != nil {
		return nil, 0, err
	}
	last, err := stream.GetLastMsgForSubject(ctx, o.metaSubject(stored))
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return nil, 0, nil
	} else if err != nil {
		return nil, 0, err
	}

	var info jetstream.ObjectInfo
	if err := json.Unmarshal(last.Data, &info); err != nil {
		return nil, 0, err
	}
	if info.Size > 0 && !last.Time.Equal(listed.At) { // an empty one is the mark of an earlier attempt
		return nil, 0, nil
	}

	info.Size, info.Chunks, info.Digest, info.Deleted = 0, 0, "", !staysListed
	description, err := json.Marshal(info)
	if err != nil {
		return nil, 0, err
	}
	mark := &nats.Msg{Subject: o.metaSubject(stored), Header: nats.Header{jetstream.MsgRollup: {jetstream.MsgRollupSubject}}, Data: description}
	ack, err := o.js.PublishMsg(ctx, mark, jetstream.WithExpectLastSequencePerSubject(last.Sequence))
	if err != nil {
		return nil, 0, err
	}
	return &info, ack.Sequence, nil
}

func eraseChunks(ctx context.Context, stream jetstream.Stream, info *jetstream.ObjectInfo) (err error) {
	for next := uint64(1); err == nil; {
		var chunk *jetstream.RawStreamMsg
		if chunk, err = stream.GetMsg(ctx, next, jetstream.WithGetMsgSubject(chunkSubjectOf(info))); err == nil {
			next, err = chunk.Sequence+1, stream.SecureDeleteMsg(ctx, chunk.Sequence)
		}
	}
	if errors.Is(err, jetstream.ErrMsgNotFound) {
		return nil
	}
	return err
}

// MayHaveRemains reports whether the servers' files may have objects that were deleted and not overwritten. It also
// returns true if it cannot tell.
func (o *Objects) MayHaveRemains(ctx context.Context) (may bool) {
	if o.conn.Confined() {
		return true
	}

	err := o.withRetry(ctx, "inspect", "", false, func(ctx context.Context, _ jetstream.ObjectStore) error {
		stream, err := o.js.Stream(ctx, ObjectStream(o.log))
		if err == nil { // a block goes with its last message
			state := stream.CachedInfo().State
			may = state.Msgs > 0 && state.Msgs < state.LastSeq
		}
		return err
	})
	return may || err != nil && !errors.Is(err, ErrNoObject)
}
