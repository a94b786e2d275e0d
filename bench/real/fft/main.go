// Command fft transforms a signal of a million samples forth and back with mjibson/go-dsp.
package main

import (
	"fmt"
	"math"

	"github.com/mjibson/go-dsp/fft"

	"github.com/distgear/distgear/bench/real/workload"
)

func main() {
	random := workload.Random()
	signal := make([]complex128, 1<<20)
	for i := range signal {
		signal[i] = complex(random.Float64(), 0)
	}

	for range 4 {
		signal = fft.IFFT(fft.FFT(signal))
	}

	var digest uint64
	for _, v := range signal {
		digest = digest*31 + math.Float64bits(real(v)) ^ math.Float64bits(imag(v))
	}
	fmt.Printf("%016x\n", digest)
}
