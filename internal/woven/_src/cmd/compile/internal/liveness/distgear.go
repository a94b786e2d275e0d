package liveness

// This file keeps a goroutine from being preempted between a barrier and its stores. So when the world
// is stopped, no small write is under way, and the barrier need not note which card it has tested.

import "cmd/compile/internal/ssa"

func (lv *Liveness) markUnsafePoints() {
	lv.markUnsafePointsNative()
	if lv.allUnsafe {
		return
	}

	for _, b := range lv.f.Blocks {
		for i, v := range b.Values {
			if v.Op == ssa.OpDGBarrier || v.Op == ssa.OpDGIndexedBarrier {
				lv.dgMarkUntilStored(b, i+1, nil) // the barrier marks its own instructions
			}
		}
	}
}

// dgMarkUntilStored marks all paths from a value of a block to the next ssa.OpDGStored. There are
// several where the collector's own barrier lies between.
func (lv *Liveness) dgMarkUntilStored(b *ssa.Block, first int, visited map[*ssa.Block]bool) {
	for _, v := range b.Values[first:] {
		if v.Op == ssa.OpDGStored {
			return
		}
		lv.unsafePoints.Set(int32(v.ID))
	}
	lv.unsafeBlocks.Set(int32(b.ID))

	if visited == nil {
		visited = map[*ssa.Block]bool{}
	}
	for _, edge := range b.Succs {
		if next := edge.Block(); !visited[next] {
			visited[next] = true
			lv.dgMarkUntilStored(next, 0, visited)
		}
	}
}
