// Command gonum multiplies two dense matrices of 1800 × 1800 with gonum.
package main

import (
	"fmt"
	"math"

	"gonum.org/v1/gonum/mat"

	"github.com/distgear/distgear/bench/real/workload"
)

const size = 1800

func main() {
	random := workload.Random()
	matrix := func() *mat.Dense {
		values := make([]float64, size*size)
		for i := range values {
			values[i] = random.Float64()
		}
		return mat.NewDense(size, size, values)
	}

	var product mat.Dense
	product.Mul(matrix(), matrix())

	var digest uint64
	for _, v := range product.RawMatrix().Data {
		digest = digest*31 + math.Float64bits(v)
	}
	fmt.Printf("%016x\n", digest)
}
