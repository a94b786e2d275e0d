// Chores prints its arguments and its input, and then keeps a pool busy until the file "finish" exists. It reports each
// process that does its first task, and writes the file "result" if each task was done once.
package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"os"
)

const workers = 8

type result struct {
	task, pid int
	hash      [sha256.Size]byte
}

func work(tasks <-chan int, results chan<- result) {
	for task := range tasks {
		var hash [sha256.Size]byte
		for range 200_000 {
			hash = sha256.Sum256(hash[:])
		}
		results <- result{task, os.Getpid(), hash}
	}
}

func main() {
	input, _ := io.ReadAll(os.Stdin)
	fmt.Printf("%q %q %q\n", os.Args[1:], input, os.Getenv("NAMED")+os.Getenv("size"))

	tasks, results := make(chan int, 2*workers), make(chan result, 2*workers)
	for range workers {
		go work(tasks, results)
	}

	open, pids := map[int]bool{}, map[int]bool{}
	for next := 0; ; {
		for _, err := os.Stat("finish"); err != nil && len(open) < cap(tasks); next++ {
			open[next] = true
			tasks <- next
		}
		if len(open) == 0 {
			break
		}

		r := <-results
		if !open[r.task] {
			panic("a task was done twice")
		}
		if delete(open, r.task); !pids[r.pid] {
			pids[r.pid] = true
			fmt.Println("processes:", len(pids))
		}
	}

	if err := os.WriteFile("result", []byte("all done\n"), 0o644); err != nil {
		panic(err)
	}
}
