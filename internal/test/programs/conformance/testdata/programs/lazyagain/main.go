// Processes let go of large arrays that they hold in part, get them again, and reuse their memory.
package main

import (
	"bytes"
	"fmt"
	"runtime"

	"corpus/internal/arrays"
	"corpus/internal/steps"
)

// churn leaves dirty memory behind, and checks that new memory is clean.
func churn(int) {
	runtime.GC()
	b := make([]byte, arrays.Size)
	if bytes.Count(b, []byte{0}) != len(b) {
		panic("new memory is not zero")
	}
	for i := 0; i < len(b); i += 1000 {
		b[i] = 0xff
	}
	runtime.GC()
}

func main() {
	kept := arrays.New(arrays.Size)
	for round := range 6 {
		sparse := make([]byte, arrays.Size)
		sparse[round*arrays.Chunk+5] = 1

		var sums [4]uint32
		steps.Together(len(sums), func(i int) {
			seam := arrays.Seam(kept, 1+(round+i)%5)
			sums[i] = arrays.Sum(seam) + arrays.Sum(sparse[i*arrays.Chunk:])
			seam[99]++
			seam[100]++
		})
		steps.Together(4, churn)

		copy(kept, kept[1:])
		fmt.Println(sums, arrays.Sum(kept))
	}
}
