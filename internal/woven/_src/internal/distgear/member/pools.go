package member

// This file keeps what a goroutine puts into a sync.Pool away from others until its next checkpoint. The item may
// lead to shared memory, which the goroutine would use again if it resumed from its last one.
//
// Only the goroutine itself uses its items, without the lock.

import (
	"internal/runtime/atomic"
	"runtime"
	"unsafe"
)

// A pool may drop any item, and does so beyond these numbers.
const mostKeptPools, mostKeptItems = 32, 4096

// mostHomeward is the number of items that may wait for a checkpoint while home allocates others in their place.
const mostHomeward = 8

// PutIntoPool is set by package sync.
var PutIntoPool func(pool unsafe.Pointer, item any)

// pooled is a part of a task.
type pooled struct {
	pools    []keptItems
	homeward []func() // see PutAtHome
	refills  bool     // the goroutine is in refillPools
}

type keptItems struct {
	pool  unsafe.Pointer
	items []any
}

// KeepPooled reports whether it has taken an item in place of its pool. It does so during a pause too: a goroutine
// that has only read since then still has its checkpoint.
func KeepPooled(pool unsafe.Pointer, item any) bool {
	t := currentTask()
	if !FollowsEffects || item == nil || t == nil || t.pooled.refills || t.Seen.Load() {
		return false
	}

	p := &t.pooled
	if kept := p.find(pool); kept == nil && len(p.pools) < mostKeptPools {
		p.pools = append(p.pools, keptItems{pool, []any{item}})
	} else if kept != nil && len(kept.items) < mostKeptItems {
		kept.items = append(kept.items, item)
	}
	return true
}

// PutAtHome has home run a function that puts an item into a pool, with the goroutine's next checkpoint. One that
// was taken for this alone would lie amid a task, and have all its working data.
func PutAtHome(put func()) {
	if t := currentTask(); t != nil && t.KeepsStep() && len(t.pooled.homeward) < mostHomeward {
		t.pooled.homeward = append(t.pooled.homeward, put)
	} else {
		startAtHome(put)
	}
}

// TakePooled returns an item that the goroutine has kept, or nil.
func TakePooled(pool unsafe.Pointer) (item any) {
	if t := currentTask(); FollowsEffects && t != nil {
		if kept := t.pooled.find(pool); kept != nil && len(kept.items) > 0 {
			last := len(kept.items) - 1
			item, kept.items[last] = kept.items[last], nil
			kept.items = kept.items[:last]
		} else if freed.exists.Load() && runtime.DGInMember() {
			t.pooled.refillPools()
		}
	}
	return item
}

func (p *pooled) find(pool unsafe.Pointer) *keptItems {
	for i := range p.pools {
		if p.pools[i].pool == pool {
			return &p.pools[i]
		}
	}
	return nil
}

// freedItems are those that any goroutine may use again, until the next one finds none of its own. A pool has a
// lock of its own, and so cannot be filled under ours.
type freedItems struct {
	pools  []keptItems
	exists atomic.Bool
}

var freed freedItems

// free follows a checkpoint or the end of the goroutine, which holds the lock.
func (p *pooled) free() {
	for _, put := range p.homeward {
		sendHome(put)
	}
	p.homeward = nil

	for _, kept := range p.pools {
		if len(kept.items) > 0 && len(freed.pools) < 4*mostKeptPools {
			freed.pools = append(freed.pools, kept)
			freed.exists.Store(true)
		}
	}
	clear(p.pools)
	p.pools = p.pools[:0]
}

func (f *freedItems) take() (pools []keptItems) {
	pools, f.pools = f.pools, nil
	f.exists.Store(false)
	return pools
}

func (p *pooled) refillPools() {
	lock()
	pools := freed.take()
	unlock()

	p.refills = true
	for _, kept := range pools {
		for _, item := range kept.items {
			PutIntoPool(kept.pool, item)
		}
	}
	p.refills = false
}
