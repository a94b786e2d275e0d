package tasks

import (
	"context"
	"strconv"

	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// maxInline is the size in bytes of the largest encoded input or result that the ledger keeps with
// its task. Larger values go to the broker's object store, and the task has a reference; the hub
// deletes values that no task refers to.
const maxInline = 64 << 10

// storeIfLarge is storeValue for a large value. It returns a small value as it is. The caller has sealed it.
func storeIfLarge(ctx context.Context, node *nodeapi.Node, executor, id, what string, val []byte) ([]byte, error) {
	if len(val) <= maxInline {
		return val, nil
	}
	return storeValue(ctx, node, nil, executor, id, what, val)
}

// durableFetch fetches a large value on a goroutine of the node.
type durableFetch struct {
	q    *ledgerQueue
	ref  wire.Ref
	done func(payload []byte, err error)
}

// Run implements runner.Task.
func (f *durableFetch) Run() {
	payload, err := fetchValue(f.q.exec.Context(), f.q.node, f.ref)
	f.done(payload, err)
}

// durableStore stores a large result on a goroutine of the node.
type durableStore struct {
	q       *ledgerQueue
	id      string
	epoch   uint32
	payload []byte
	done    func(val []byte, err error)
}

// Run implements runner.Task.
func (s *durableStore) Run() {
	val, err := storeIfLarge(s.q.exec.Context(), s.q.node, s.q.name, s.id, "out-"+strconv.FormatUint(uint64(s.epoch), 10), s.payload)
	s.done(val, err)
}
