// Buffers are taken from a Pool in one goroutine and put back in another.
package main

import (
	"bytes"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"

	"corpus/internal/steps"
)

func main() {
	pool := &sync.Pool{New: func() any { return new(bytes.Buffer) }}
	pool.Put(pool.Get())
	full := make(chan *bytes.Buffer, 8)
	var sum atomic.Int64
	steps.Together(4, func(int) {
		for i := range 60 {
			b := pool.Get().(*bytes.Buffer)
			fmt.Fprint(b, i)
			full <- b

			b = <-full
			n, _ := strconv.Atoi(b.String())
			sum.Add(int64(n))
			b.Reset()
			pool.Put(b)
		}
	})
	fmt.Println(sum.Load())
}
