// Each kind of atomic beside plain fields; plain and atomic accesses alternate on one variable.
package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"unsafe"

	"corpus/internal/steps"
)

type counters struct {
	small int32
	plain int32
	mask  atomic.Uint32
	large uint64
	word  atomic.Uintptr
	raw   unsafe.Pointer
	value atomic.Value
}

func main() {
	c := &counters{raw: unsafe.Pointer(new(string))}
	add, text := atomic.AddInt32, "text"
	steps.Watch(func() any {
		return []any{c.small, c.plain, c.mask.Load(), c.large, c.word.Load(), *(*string)(c.raw), c.value.Load()}
	},
		func() { add(&c.small, -3) },
		func() { c.small, c.plain = 10, 1 },
		func() { atomic.CompareAndSwapInt32(&c.small, 10, 11) },
		func() { c.mask.Or(15) },
		func() { c.word.Store(uintptr(c.mask.And(6))) },
		func() { atomic.SwapUint64(&c.large, 1<<63) },
		func() { atomic.StorePointer(&c.raw, unsafe.Pointer(&text)) },
		func() { c.value.Swap("first") },
		func() { c.value.CompareAndSwap("first", "second") },
		func() { *c = counters{raw: c.raw} },
		func() { steps.Together(4, func(int) { add(&c.small, 1); c.word.Add(2) }) },
	)
	rarerKinds()
}

func rarerKinds() {
	var (
		small   atomic.Int32
		signed  atomic.Int64
		large   atomic.Uint64
		word    atomic.Uintptr
		entries sync.Map
	)
	entries.Store("key", 1)
	fmt.Println(entries.CompareAndDelete("key", 2), entries.CompareAndDelete("other", 1))

	var old []any
	steps.Watch(func() any {
		_, found := entries.Load("key")
		return []any{old, small.Load(), signed.Load(), large.Load(), word.Load(), found}
	},
		func() { old = []any{small.Or(-4), signed.Or(-1 << 40), large.Or(7 << 40), word.Or(7 << 40)} },
		func() { old = []any{small.And(-7), signed.And(-1 << 41), large.And(5 << 40), word.And(6 << 40)} },
		func() { old = []any{signed.CompareAndSwap(0, 1), word.CompareAndSwap(0, 1)} },
		func() { old = []any{signed.CompareAndSwap(-1<<41, 1), word.CompareAndSwap(6<<40, 1)} },
		func() { old = []any{entries.CompareAndDelete("key", 1)} },
	)
}
