// A large shared buffer is split into lines. If a search cost as much as the rest of the buffer is
// long, this would take quadratic time.
package main

import (
	"bytes"
	"fmt"

	"corpus/internal/steps"
)

func main() {
	text := bytes.Repeat([]byte("abc\n"), 1<<20)
	steps.InTurn(func() {
		lines := 0
		for rest := text; len(rest) > 0; lines++ {
			rest = rest[bytes.IndexByte(rest, '\n')+1:]
		}
		fmt.Println(lines, "lines")
	})
}
