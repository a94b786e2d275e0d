// Callers of Once wait for the first; OnceFunc repeats a panic.
package main

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"corpus/internal/steps"
)

func main() {
	calls := 0
	load := sync.OnceValues(func() ([]string, error) {
		calls++
		time.Sleep(5 * time.Millisecond)
		return strings.Fields("a b c"), io.EOF
	})
	steps.Together(4, func(int) { fmt.Println(load()) })

	fail := sync.OnceFunc(func() { calls++; panic("broken") })
	steps.Together(3, func(int) {
		defer func() { fmt.Println(recover()) }()
		fail()
	})
	fmt.Println(calls)
}
