package steps

import "fmt"

// Filled has four goroutines in turn fill a buffer that main has made, and prints how many bytes
// main finds unfilled. Nothing else writes near the buffers, so only a barrier can notice the writes.
func Filled(name string, fill func(buffer []byte)) {
	const size = 16 << 10
	missing := 0
	for range 4 {
		buffer := make([]byte, size)
		InTurn(func() { fill(buffer) })
		for _, b := range buffer {
			if b == 0 {
				missing++
			}
		}
	}
	fmt.Println(name, "leaves", missing, "bytes unfilled")
}
