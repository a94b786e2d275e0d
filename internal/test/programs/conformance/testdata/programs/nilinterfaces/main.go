// A nil interface stays nil on its way, and one that holds a nil pointer does not become nil.
package main

import (
	"fmt"
	"io"
	"io/fs"

	"corpus/internal/steps"
)

func main() {
	var err error
	var value any
	byName := map[string]error{}
	set := func(to error) func() {
		return func() { err, value, byName["last"] = to, to, to }
	}
	steps.Watch(func() any { return []bool{err == nil, value == nil, byName["last"] == nil} },
		set(io.EOF), set(nil), set((*fs.PathError)(nil)), set(nil))

	for capacity := range 2 {
		results := make(chan error, capacity)
		go func() {
			defer close(results)
			for _, result := range []error{nil, io.EOF, nil, (*fs.PathError)(nil)} {
				results <- result
			}
		}()
		for result := range results {
			fmt.Printf("%T %v\n", result, result == nil)
		}
	}
}
