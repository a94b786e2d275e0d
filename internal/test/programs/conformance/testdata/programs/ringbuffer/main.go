// A ring of plain slots between one producer and one consumer, guarded by two atomic positions.
package main

import (
	"fmt"
	"hash/crc32"
	"io"
	"runtime"
	"sync/atomic"
)

func main() {
	var slots [32]string

	var head, tail atomic.Uint32
	go func() {
		for i := range uint32(200) {
			for i-tail.Load() == 32 {
				runtime.Gosched()
			}
			slots[i%32] = fmt.Sprint(i)
			head.Add(1)
		}
	}()

	sum := crc32.NewIEEE()
	for i := range uint32(200) {
		for head.Load() == i {
			runtime.Gosched()
		}
		io.WriteString(sum, slots[i%32])
		tail.Add(1)
	}
	fmt.Println(sum.Sum32())
}
