package runs

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"math/rand/v2"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// memoize returns the value that the journal has for this call, or else calls compute and records
// its result under key. So a handler that is called again sees the same values.
//
// memoize does not wait until the value is stored: whatever the handler does with it through its
// run is appended to the journal after it. A run that is not durable records nothing.
func (r *Run) memoize(key string, compute func() []byte) []byte {
	ds := r.durable
	if ds == nil {
		return compute()
	}

	_ = ds.refuseWithinChange(context.Background()) // the run is parked, and the handler's next call fails

	r.mu.Lock()
	defer r.mu.Unlock()
	ds.notifyProgress()
	ds.replay.noteCall(key)

	if c := ds.replay.seek(&blockedCall{kind: journal.ValueCall, keys: []string{key}}); c != nil {
		return c.Result
	}

	r.mu.Unlock() // compute may ask the hub
	v := compute()
	r.mu.Lock()
	if ds.stopErr == nil {
		ds.unit.Add(&journal.Record{Kind: journal.Value, Name: key, Input: v})
		ds.flushSoon()
	}
	return v
}

// Now returns the cluster's time, the same when the handler is called again.
func (r *Run) Now() time.Time {
	v := r.memoize(journal.NowValue, func() []byte { return binary.AppendVarint(nil, r.host.Clock().UnixNano()) })
	ns, _ := binary.Varint(v)
	return time.Unix(0, ns)
}

// Rand returns a new source of random numbers, which yields the same numbers when the handler is
// called again. The source is not safe for concurrent use.
func (r *Run) Rand() *rand.Rand {
	const seedSize = 16

	seed := r.memoize(journal.RandValue, func() []byte {
		b := binary.LittleEndian.AppendUint64(nil, rand.Uint64())
		return binary.LittleEndian.AppendUint64(b, rand.Uint64())
	})
	if len(seed) < seedSize { // not written by this package
		seed = make([]byte, seedSize)
	}
	return rand.New(rand.NewPCG(binary.LittleEndian.Uint64(seed), binary.LittleEndian.Uint64(seed[8:])))
}

// Members returns the members that list returned when the handler was first called. If list fails,
// its error is returned this time only, and recorded as no members.
func (r *Run) Members(list func() ([]cluster.Member, error)) ([]cluster.Member, error) {
	var err error
	v := r.memoize(journal.MembersValue, func() (b []byte) {
		var ms []cluster.Member
		if ms, err = list(); err == nil {
			b, err = json.Marshal(ms)
		}
		return b
	})
	if err != nil || len(v) == 0 {
		return nil, err
	}

	var ms []cluster.Member
	err = json.Unmarshal(v, &ms)
	return ms, err
}
