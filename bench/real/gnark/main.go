// Command gnark computes multi-scalar multiplications on the curve BN254 with gnark-crypto, as a
// prover of zero-knowledge proofs does.
package main

import (
	"flag"
	"fmt"

	"github.com/consensys/gnark-crypto/ecc"
	"github.com/consensys/gnark-crypto/ecc/bn254"
	"github.com/consensys/gnark-crypto/ecc/bn254/fr"

	"github.com/distgear/distgear/bench/real/workload"
)

func main() {
	var size int
	flag.IntVar(&size, "points", 1<<15, "the number of points")
	flag.Parse()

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
