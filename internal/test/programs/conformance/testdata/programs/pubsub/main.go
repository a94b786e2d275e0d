// A broker keeps its subscribers' channels as the keys of a map.
package main

import (
	"fmt"
	"sync"
)

func main() {
	var mu sync.RWMutex

	var subscribed, finished sync.WaitGroup
	subscribers := map[chan string]bool{}
	heard := make([]string, 5)
	for i := range heard {
		subscribed.Add(1)
		finished.Go(func() {
			inbox := make(chan string, i)
			mu.Lock()
			subscribers[inbox] = true
			mu.Unlock()
			subscribed.Done()

			for range i + 1 {
				heard[i] += <-inbox
			}
			go func() {
				for range inbox {
				}
			}()
			mu.Lock()
			delete(subscribers, inbox)
			mu.Unlock()
			close(inbox)
		})
	}

	subscribed.Wait()
	for _, letter := range "abcdefg" {
		mu.RLock()
		for inbox := range subscribers {
			inbox <- string(letter)
		}
		mu.RUnlock()
	}
	finished.Wait()
	fmt.Println(heard, len(subscribers))
}
