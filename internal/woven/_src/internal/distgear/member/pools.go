package member

// This file keeps what a goroutine puts into a sync.Pool away from others until its next checkpoint. The item may
// lead to shared memory, which the goroutine would use again if it resumed from its last one.
//
// Only the goroutine itself uses its items, and it does not hold the lock.

import (
	"runtime"
	"unsafe"
)

// A pool may drop any item, and does so beyond these numbers.
const mostKeptPools, mostKeptItems = 32, 4096

// PutIntoPool is set by package sync.
var PutIntoPool func(pool unsafe.Pointer, item any)

// pooled is a part of a task.
type pooled struct {
	pools     []keptItems
	areFree   bool // a checkpoint has followed the last item
	releasing bool
}

type keptItems struct {
	pool  unsafe.Pointer
	items []any
}

// KeepPooled reports whether it has taken an item in place of its pool.
func KeepPooled(pool unsafe.Pointer, item any) bool {
	t := currentTask()
	if !runtime.DGCheckpoints || item == nil || t == nil || t.pooled.releasing || t.Seen.Load() {
		return false
	}

	p := &t.pooled
	p.releaseIfFree()
	if kept := p.find(pool); kept == nil && len(p.pools) < mostKeptPools {
		p.pools = append(p.pools, keptItems{pool, []any{item}})
	} else if kept != nil && len(kept.items) < mostKeptItems {
		kept.items = append(kept.items, item)
	}
	return true
}

// TakePooled returns an item that the goroutine has kept, or nil.
func TakePooled(pool unsafe.Pointer) (item any) {
	if t := currentTask(); t != nil {
		if kept := t.pooled.find(pool); kept != nil && len(kept.items) > 0 {
			last := len(kept.items) - 1
			item, kept.items[last] = kept.items[last], nil
			kept.items = kept.items[:last]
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

func (p *pooled) releaseIfFree() {
	if !p.areFree {
		return
	}

	p.releasing = true
	for i, kept := range p.pools {
		for _, item := range kept.items {
			PutIntoPool(kept.pool, item)
		}
		clear(kept.items)
		p.pools[i].items = kept.items[:0]
	}
	if len(p.pools) == mostKeptPools {
		p.pools = nil
	}
	p.releasing, p.areFree = false, false
}
