// A compressor and a decompressor are joined by io.Pipe, which lends the writer's buffer to the reader.
package main

import (
	"compress/gzip"
	"fmt"
	"hash/crc32"
	"io"

	"corpus/internal/steps"
)

func main() {
	r, w := io.Pipe()
	go func() {
		z := gzip.NewWriter(w)
		for i := range 3000 {
			fmt.Fprintln(z, "line", i)
		}
		w.CloseWithError(z.Close())
	}()

	steps.InTurn(func() {
		z, _ := gzip.NewReader(r)
		text, err := io.ReadAll(z)
		fmt.Println(len(text), crc32.ChecksumIEEE(text), err)
	})
}
