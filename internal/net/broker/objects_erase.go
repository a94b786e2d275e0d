package broker

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Erase is Delete, but first overwrites the object in the servers' files, where Delete leaves it until its block is
// compacted. The servers rewrite a block for each chunk, so Erase is too slow for ordinary use.
func (o *Objects) Erase(ctx context.Context, name string) error {
	if err := o.withRetry(ctx, "erase", name, false, func(ctx context.Context, s jetstream.ObjectStore) error {
		info, err := s.GetInfo(ctx, name)
		if err != nil {
			return err
		}
		return o.eraseChunks(ctx, info)
	}); err != nil && !errors.Is(err, ErrNoObject) {
		return err
	}
	return o.Delete(ctx, name)
}

func (o *Objects) eraseChunks(ctx context.Context, info *jetstream.ObjectInfo) error {
	// An object that lacks chunks counts as damage. So it first becomes an empty one, which is still listed if the
	// process ends in between.
	info.Size, info.Chunks, info.Digest = 0, 0, ""
	description, err := json.Marshal(info)
	if err != nil {
		return err
	}
	replacesOthers := nats.Header{jetstream.MsgRollup: {jetstream.MsgRollupSubject}}
	if _, err := o.js.PublishMsg(ctx, &nats.Msg{Subject: o.metaSubject(info.Name), Header: replacesOthers, Data: description}); err != nil {
		return err
	}

	stream, err := o.js.Stream(ctx, ObjectStream(o.log))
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
