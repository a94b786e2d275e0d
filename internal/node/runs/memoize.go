package runs

import (
	"encoding/binary"
	"encoding/json"
	"math/rand/v2"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// Memoize returns the value that the journal has for this call, or else calls compute and records
// its result. The n-th call with a name returns what the n-th call returned before, so a handler
// that is called again sees the same values.
//
// Memoize does not wait until the value is stored: whatever the handler does with it through its
// run is appended to the journal after it. A run that is not durable records nothing.
func (r *Run) Memoize(name string, compute func() []byte) []byte {
	ds := r.durable
	if ds == nil {
		return compute()
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	ds.notifyProgress()

	if ds.past != nil {
		if v, ok := ds.past.Value(name); ok {
			return v
		}
	}

	v := compute()
	ds.unit.Add(&journal.Record{Kind: journal.Value, Name: name, Input: v})
	ds.flush(time.Now())
	return v
}

// Now returns the cluster's time, the same when the handler is called again.
func (r *Run) Now() time.Time {
	v := r.Memoize("now", func() []byte { return binary.AppendVarint(nil, r.host.Clock().UnixNano()) })
	ns, _ := binary.Varint(v)
	return time.Unix(0, ns)
}

// Rand returns a new source of random numbers, which yields the same numbers when the handler is
// called again. The source is not safe for concurrent use.
func (r *Run) Rand() *rand.Rand {
	const seedSize = 16

	seed := r.Memoize("rand", func() []byte {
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
	v := r.Memoize("members", func() (b []byte) {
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
