// Command sequential is a program without a go statement. It squares a matrix of ones, and prints
// the time as JSON.
package main

import (
	"flag"
	"fmt"
	"log"
	"slices"
	"time"
)

func main() {
	n := flag.Int("count", 1, "number of rows")
	flag.Parse()

	var a, c [][]float64
	for range *n {
		a, c = append(a, slices.Repeat([]float64{1}, *n)), append(c, make([]float64, *n))
	}

	start := time.Now()
	for i := range a {
		for j := range a {
			for k := range a {
				c[i][j] += a[i][k] * a[k][j]
			}
		}
	}
	took := time.Since(start)

	for _, element := range slices.Concat(c...) {
		if element != float64(*n) {
			log.Fatalf("an element is %v, not %d", element, *n)
		}
	}
	fmt.Printf("{\"seconds\": %g}\n", took.Seconds())
}
