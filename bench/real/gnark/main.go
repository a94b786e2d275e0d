// Command gnark computes multi-scalar multiplications on the curve BN254 with gnark-crypto, as a
// prover of zero-knowledge proofs does.
package main

import (
	"fmt"

	"github.com/consensys/gnark-crypto/ecc"
	"github.com/consensys/gnark-crypto/ecc/bn254"
	"github.com/consensys/gnark-crypto/ecc/bn254/fr"

	"github.com/distgear/distgear/bench/real/workload"
)

const size = 1 << 15

func main() {
	random := workload.Bytes(size * fr.Bytes)
	scalars := make([]fr.Element, size)
	for i := range scalars {
		scalars[i].SetBytes(random[i*fr.Bytes:][:fr.Bytes])
	}
	_, _, generator, _ := bn254.Generators()
	points := bn254.BatchScalarMultiplicationG1(&generator, scalars)

	for range 2 {
		for i := range scalars {
			scalars[i].Square(&scalars[i])
		}
		var sum bn254.G1Affine
		workload.Must(sum.MultiExp(points, scalars, ecc.MultiExpConfig{}))
		fmt.Printf("%x\n", sum.Bytes())
	}
}
