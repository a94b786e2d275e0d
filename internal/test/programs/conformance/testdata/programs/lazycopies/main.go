// Copies and stores reach into parts of a large array that their process has not touched.
package main

import (
	"encoding/binary"
	"fmt"
	"reflect"

	"corpus/internal/arrays"
	"corpus/internal/steps"
)

func main() {
	arrays.Try("down", func(b []byte) any { return copy(b, b[arrays.Chunk+1:]) })
	arrays.Try("up", func(b []byte) any { return copy(b[3:], b) })
	arrays.Try("append", func(b []byte) any { return arrays.Sum(append(b, 1)) })
	arrays.Try("reflect", func(b []byte) any {
		return reflect.Copy(reflect.ValueOf(arrays.Seam(b, 1)), reflect.ValueOf(arrays.Seam(b, 4)))
	})
	arrays.Try("clear", func(b []byte) any {
		clear(b[100 : 4*arrays.Chunk+1])
		return nil
	})
	arrays.Try("stores", func(b []byte) any {
		binary.LittleEndian.PutUint64(b[arrays.Chunk-3:], 0)
		b[3*arrays.Chunk-1], b[len(b)-1] = 0, 1
		return nil
	})

	// Goroutines write neighbouring bytes of chunks that the others hold, are fetching, or lack.
	b := make([]byte, 3*arrays.Size)
	for round := range 3 {
		steps.Together(5, func(worker int) {
			for i := worker; i < (round+1)*arrays.Size; i += 5 * 1009 {
				b[i] += byte(1 + worker)
			}
		})
		fmt.Println(arrays.Sum(b))
	}
	steps.Watch(func() any { return arrays.Sum(b) }, func() { clear(b[arrays.Chunk/2:]) }, func() { b[len(b)-1]++ })

	// A result of this size is lazy at home too.
	for range 2 {
		var large []byte
		steps.InTurn(func() {
			large = make([]byte, 33<<20)
			copy(arrays.Seam(large, 70), arrays.New(200))
		})
		copy(arrays.Seam(large, 9), arrays.Seam(large, 70))
		steps.InTurn(func() { fmt.Println(arrays.Sum(arrays.Seam(large, 9))) })
		steps.InTurn(func() {})
	}
}
