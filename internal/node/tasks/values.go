package tasks

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// Encoded inputs and results that are too large for a message are kept in the broker's object
// store, and a wire.Ref travels instead. A value stays until deleteValue, or until the hub sweeps
// it because the ledger does not have its task. While the servers do not answer, storing and
// fetching are retried for up to storeTimeout.

// maxValueSize is how large an encoded input or result may be, in bytes.
const maxValueSize = broker.MaxObject

const (
	// storeTimeout limits the time to store or fetch a value.
	storeTimeout = 2 * time.Minute
	// deleteTimeout limits the time to delete one.
	deleteTimeout = 30 * time.Second
)

// errValueGone is the error of fetchValue when the value is not in the store.
var errValueGone = broker.ErrNoObject

// CheckValueSize returns an error if n bytes are too many for an input or result. what and kind
// name the value and its action.
func CheckValueSize(what, kind string, n int) error {
	if n <= maxValueSize {
		return nil
	}
	return fmt.Errorf("%w: %s of %s has %d bytes encoded, %d are allowed: keep large data elsewhere, and pass its name", fault.ErrInvalid, what, kind, n, maxValueSize)
}

// fastNamespace returns what stands for the executor in the names of a FastQueue's values. No
// executor in the ledger has such a name.
func fastNamespace(executor string) string { return "fast:" + executor }

// storeValue stores a value and returns an encoded reference. what distinguishes a task's values.
// key seals the value for fetchTransferred, and may be nil.
func storeValue(ctx context.Context, node *nodeapi.Node, key *seal.Key, executor, task, what string, val []byte) ([]byte, error) {
	if err := CheckValueSize("a value", "task "+task, sealed.PlainSize(val)); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	name := wire.TaskObject(executor, task, what+"-"+strconv.FormatUint(rand.Uint64(), 36))
	val = key.Seal(val, seal.Transfer(name))
	ref := wire.Ref{Name: name, Size: uint64(len(val))}
	if err := node.Ledger.ValueStore().Put(ctx, ref.Name, val); err != nil {
		return nil, fmt.Errorf("storing %d bytes of task %s: %w", len(val), task, err)
	}
	return wire.AppendRef(nil, ref), nil
}

// parseRef parses a payload that is a reference. It reports false for a plain value.
func parseRef(payload []byte) (wire.Ref, bool) {
	if !wire.IsRef(payload) {
		return wire.Ref{}, false
	}
	return wire.ParseRef(string(payload))
}

// fetchValue returns the value that ref refers to.
func fetchValue(ctx context.Context, node *nodeapi.Node, ref wire.Ref) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	b, err := node.Ledger.ValueStore().Get(ctx, ref.Name)
	if err == nil && uint64(len(b)) != ref.Size {
		err = fmt.Errorf("%w: %d bytes were stored, %d are there", fault.ErrInvalid, ref.Size, len(b))
	}
	return b, err
}

// fetchTransferred is fetchValue for the value of a FastQueue's task, which storeValue may have sealed.
func fetchTransferred(ctx context.Context, node *nodeapi.Node, ref wire.Ref) ([]byte, error) {
	b, err := fetchValue(ctx, node, ref)
	if err != nil {
		return nil, err
	}
	return node.Keys.Open(b, seal.Transfer(ref.Name))
}

// deleteValue deletes a value in the background. If ctx ends or the servers do not answer, the
// value is left to the hub's sweep.
func deleteValue(ctx context.Context, node *nodeapi.Node, ref wire.Ref) {
	node.Pool.Go(&valueDeletion{ctx, node, ref.Name})
}

type valueDeletion struct {
	ctx  context.Context //nolint:containedctx // a call that is on its way to a goroutine
	node *nodeapi.Node
	name string
}

// Run implements runner.Task.
func (d *valueDeletion) Run() {
	ctx, cancel := context.WithTimeout(d.ctx, deleteTimeout)
	defer cancel()
	_ = d.node.Ledger.ValueStore().Delete(ctx, d.name) // after an error the hub sweeps it
}
