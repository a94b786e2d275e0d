// A WaitGroup grows while several goroutines wait for it, is used again, and panics below zero.
package main

import (
	"fmt"
	"sync"

	"corpus/internal/steps"
)

func visit(wg *sync.WaitGroup, tree []int, i int) {
	if i < len(tree) {
		tree[i]++
		wg.Go(func() { visit(wg, tree, 2*i+1) })
		wg.Go(func() { visit(wg, tree, 2*i+2) })
	}
}

func main() {
	var wg sync.WaitGroup
	tree := make([]int, 15)
	for range 3 {
		visit(&wg, tree, 0)
		steps.Together(3, func(int) { wg.Wait(); fmt.Println(tree) })
	}

	steps.InTurn(func() {
		defer func() { fmt.Println(recover()) }()
		wg.Done()
	})
}
