package durable

import (
	"errors"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// ChangeLabels implements journal.Labeler.
func (r *ownedRun) ChangeLabels(changes string) {
	lease := taskqueue.AppendLease(nil, r.lease)
	object := r.client.exec.Object()
	_, err := object.Start(r.session, nil, proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunsLabel, Key: lease, Val: []byte(changes)})
	if err == nil {
		return
	}

	// The record of the change must not be stored without it. The next owner makes the change again.
	r.refuse(err)
	if errors.Is(err, ledger.ErrOverloaded) {
		_, _ = object.Start(r.session, nil, proto.Op{Verb: proto.VerbLeaseReturn, Val: lease})
	}
}
