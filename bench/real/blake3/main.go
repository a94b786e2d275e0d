// Command blake3 hashes buffers of 64 MiB with lukechampine.com/blake3.
package main

import (
	"fmt"

	"lukechampine.com/blake3"

	"github.com/distgear/distgear/bench/real/workload"
)

func main() {
	data := workload.Bytes(64 << 20)

	var sum [32]byte
	for range 40 {
		sum = blake3.Sum256(data)
		copy(data, sum[:])
	}
	fmt.Printf("%x\n", sum)
}
