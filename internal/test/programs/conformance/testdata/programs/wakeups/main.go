// Wake-ups are coalesced in a channel of one; none that matters is lost.
package main

import (
	"fmt"
	"slices"
	"sync"

	"corpus/internal/steps"
)

func main() {
	var mu sync.Mutex

	var pending []int
	wake := make(chan struct{}, 1)
	go steps.Together(3, func(int) {
		for i := range 100 {
			mu.Lock()
			pending = append(pending, i)
			mu.Unlock()
			select {
			case wake <- struct{}{}:
			default:
			}
		}
	})

	var all []int
	for len(all) < 300 {
		<-wake
		mu.Lock()
		all, pending = append(all, pending...), pending[:0]
		mu.Unlock()
	}
	slices.Sort(all)
	fmt.Println(len(all), all[:7], all[299])
}
