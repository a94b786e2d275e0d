// math/big changes the words of a shared number in place, in assembly.
package main

import (
	"hash/crc32"
	"math/big"

	"corpus/internal/steps"
)

func main() {
	n := new(big.Int).MulRange(1, 2000)
	other := new(big.Int).Rsh(n, 70)
	steps.Watch(func() any { return crc32.ChecksumIEEE(n.Bytes()) },
		func() { n.Add(n, other) },
		func() { n.Lsh(n, 3) },
		func() { n.Sub(n, other) },
		func() { n.Mul(n, big.NewInt(12345)) },
		func() { n.Rsh(n, 17) },
		func() { n.Sqrt(n) },
	)
}
