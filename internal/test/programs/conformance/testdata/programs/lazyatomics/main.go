// Atomic words and locks lie in parts of large arrays that a process has not touched.
package main

import (
	"fmt"
	"sync"
	"sync/atomic"

	"corpus/internal/arrays"
	"corpus/internal/steps"
)

const (
	places = 6
	stride = arrays.Chunk / 8
)

func main() {
	words := make([]int64, places*stride)
	for i := range words {
		words[i] = 1000
	}
	guarded := make([]struct {
		sync.Mutex
		n int
	}, places*stride)

	// Later goroutines come to words to which others have long been adding.
	for workers := 2; workers <= 5; workers++ {
		steps.Together(workers, func(worker int) {
			for i := range 60 {
				at := (worker + i/20) % places * stride
				atomic.AddInt64(&words[at], 1)
				for old := int64(0); !atomic.CompareAndSwapInt64(&words[at+1], old, old+2); {
					old = atomic.LoadInt64(&words[at+1])
				}

				guarded[at].Lock()
				guarded[at].n++
				guarded[at].Unlock()
			}
		})
	}

	view := func() any {
		var all []any
		for at := 0; at < len(words); at += stride {
			all = append(all, words[at], atomic.LoadInt64(&words[at+1]), guarded[at].n)
		}
		return all
	}
	fmt.Println(view())
	steps.Watch(view, func() { atomic.StoreInt64(&words[stride], 0) })
}
