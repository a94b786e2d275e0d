// Package workload has what the drivers share: inputs that are made from a seed, and digests.
package workload

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"image"
	"math/rand/v2"
)

// Random returns a generator that gives the same numbers in every run.
func Random() *rand.Rand { return rand.New(rand.NewPCG(1, 2)) }

// Bytes returns n random bytes; n is a multiple of 8.
func Bytes(n int) []byte {
	data, random := make([]byte, n), rand.NewPCG(1, 2)
	for i := 0; i < n; i += 8 {
		binary.LittleEndian.PutUint64(data[i:], random.Uint64())
	}
	return data
}

// Picture returns an opaque image of gradients and rings.
func Picture(width, height int) *image.NRGBA {
	picture := image.NewNRGBA(image.Rect(0, 0, width, height))
	for y := range height {
		for x := range width {
			pixel := picture.Pix[picture.PixOffset(x, y):]
			pixel[0], pixel[1], pixel[2], pixel[3] = byte(x*255/width), byte(y*255/height), byte((x*x+y*y)>>9), 255
		}
	}
	return picture
}

// PrintDigest prints the length and checksum of the parts. A CRC is so fast that it adds little to
// the sequential part of a driver.
func PrintDigest(parts ...[]byte) {
	length, sum := 0, uint32(0)
	for _, part := range parts {
		length += len(part)
		sum = crc32.Update(sum, crc32.IEEETable, part)
	}
	fmt.Printf("%d bytes, CRC %08x\n", length, sum)
}

// Check ends the driver if err is not nil.
func Check(err error) {
	if err != nil {
		panic(err)
	}
}

// Must returns v, or ends the driver if err is not nil.
func Must[T any](v T, err error) T {
	Check(err)
	return v
}
