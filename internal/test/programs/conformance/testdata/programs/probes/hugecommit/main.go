// Command hugecommit has a member read and rewrite an array of so many MiB between two synchronisations.
package main

import (
	"log"
	"os"
	"strconv"
	"sync"
)

func value(i int) uint64 { return uint64(i+1) * 0x9e3779b97f4a7c15 }

func main() {
	size, err := strconv.Atoi(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	words := make([]uint64, size<<20/8)
	for i := range words {
		words[i] = value(i)
	}

	for home, done := os.Getpid(), false; !done; {
		var wg sync.WaitGroup
		wg.Go(func() {
			if done = os.Getpid() != home; done {
				for i, word := range words {
					words[i] = ^word
				}
			}
		})
		wg.Wait()
	}

	for i, word := range words {
		if word != ^value(i) {
			log.Fatalf("word %d is wrong", i)
		}
	}
}
