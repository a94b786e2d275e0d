// Stay prints in how many processes its goroutines run, and keeps them there until its input ends.
package main

import (
	"fmt"
	"io"
	"os"
	"sync"
)

const goroutines = 16

func main() {
	var wg sync.WaitGroup
	pids, release := make(chan int), make(chan struct{})
	for range goroutines {
		wg.Go(func() {
			pids <- os.Getpid()
			<-release
			if len(os.Args) > 1 && os.Getpid() != home {
				panic(os.Args[1])
			}
		})
	}

	seen := map[int]bool{}
	for range goroutines {
		seen[<-pids] = true
	}
	fmt.Print(os.Getenv("DISTGEAR_TOKEN")) // what home sees here, the members see too
	fmt.Println("processes:", len(seen))

	io.Copy(io.Discard, os.Stdin)
	close(release)
	wg.Wait()
}

var home = os.Getpid()
