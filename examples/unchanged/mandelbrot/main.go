// Mandelbrot draws the Mandelbrot set in the terminal. Eight painters compute rows, and each row
// appears as soon as those above it have.
//
//	go run ./examples/unchanged/mandelbrot
//	distgear run -n 4 ./examples/unchanged/mandelbrot -depth 2000000
package main

import (
	"flag"
	"fmt"
	"math/bits"
)

const (
	width, height = 78, 33
	painters      = 8
	shades        = "   .:-=+*#%"
)

var depth = flag.Int("depth", 200_000, "iterations after which a point counts as inside the set")

// A row is one line of the picture. Its cells are complete when painted is closed.
type row struct {
	y       float64
	cells   [width]byte
	painted chan struct{}
}

func main() {
	flag.Parse()

	picture := make([]*row, height)
	queue := make(chan *row, height) // holds the whole picture
	for i := range picture {
		picture[i] = &row{y: 1.2 - 2.4*float64(i)/(height-1), painted: make(chan struct{})}
		queue <- picture[i]
	}
	close(queue)

	for range painters {
		go paint(queue)
	}

	for _, r := range picture {
		<-r.painted
		fmt.Printf("%s\n", r.cells)
	}
}

func paint(queue <-chan *row) {
	for r := range queue {
		for i := range r.cells {
			x := -2.1 + 2.8*float64(i)/width
			r.cells[i] = shade(complex(x, r.y))
		}
		close(r.painted)
	}
}

// shade returns a character that is the denser the longer the orbit of c takes to escape.
func shade(c complex128) byte {
	var z complex128
	for n := range *depth {
		z = z*z + c
		if real(z)*real(z)+imag(z)*imag(z) > 4 {
			return shades[min(bits.Len(uint(n)), len(shades)-1)]
		}
	}
	return '@'
}
