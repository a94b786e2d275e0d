// Loops write megabytes forwards, backwards, in strides and at scattered places.
package main

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"corpus/internal/steps"
)

func main() {
	b := make([]byte, 2<<20+3)
	steps.Watch(func() any { return crc32.ChecksumIEEE(b) }, func() {
		for i := range b {
			b[i] = byte(i % 251)
		}
	}, func() {
		for i := len(b) - 1; i >= 0; i -= 4099 {
			b[i]++
		}
	}, func() {
		for i := 4096; i < len(b)-8; i *= 2 {
			binary.LittleEndian.PutUint64(b[i-3:], math.MaxUint64) // across the edge of a page
		}
	}, func() {
		defer func() { recover() }()
		for i := len(b) - 2000; ; i++ {
			b[i] = 1
		}
	}, func() { copy(b[1:], b) }, func() { clear(b[77 : 1<<20]) })
}
