// Command reedsolomon encodes stripes of 64 MiB with klauspost/reedsolomon, and restores lost shards.
package main

import (
	"github.com/klauspost/reedsolomon"

	"github.com/distgear/distgear/bench/real/workload"
)

const (
	dataShards   = 64
	parityShards = 20
	shardSize    = 1 << 20
	stripes      = 16
)

func main() {
	encoder := workload.Must(reedsolomon.New(dataShards, parityShards, reedsolomon.WithAutoGoroutines(shardSize)))
	shards := workload.Must(encoder.Split(workload.Bytes(dataShards * shardSize)))

	for stripe := range stripes {
		shards[stripe][stripe]++
		workload.Check(encoder.Encode(shards))

		for lost := range parityShards {
			shards[stripe+lost] = shards[stripe+lost][:0]
		}
		workload.Check(encoder.Reconstruct(shards))
	}
	workload.PrintDigest(shards...)
}
