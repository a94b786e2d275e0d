//go:build goexperiment.simd

// Vector stores fill shared memory.
package main

import "corpus/internal/steps"

func main() {
	ones := [16]uint8{1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1}
	steps.Filled("a vector store", func(b []byte) {
		for ; len(b) > 0; b = b[16:] {
			move((*[16]uint8)(b), &ones)
		}
	})
}
