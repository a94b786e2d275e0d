// Render is the unchanged program that the console's tests and pictures watch. For each number on
// its standard input it renders that many frames of a zoom into the Mandelbrot set, and prints
// a line. In between no member has a goroutine, so the program survives the loss of any of them.
package main

import (
	"bufio"
	"flag"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"strconv"
	"sync"
)

const tiles, side = 24, 64

var depth = flag.Int("depth", 50, "iterations after which a point counts as inside the set")

var histogram struct {
	sync.Mutex
	counts [256]int
}

func main() {
	flag.Parse()

	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		frames, _ := strconv.Atoi(lines.Text())
		finished, checksum := make(chan []byte, tiles), make(chan uint32)
		go encode(finished, checksum)

		for frame := range frames {
			var wg sync.WaitGroup
			for tile := range tiles {
				wg.Add(1)
				go renderTile(frame, tile, finished, &wg)
			}
			wg.Wait()
		}

		close(finished)
		fmt.Printf("done: %08x\n", <-checksum)
	}
}

func renderTile(frame, tile int, finished chan<- []byte, wg *sync.WaitGroup) {
	defer wg.Done()

	step := 0.004 * math.Pow(0.97, float64(frame%100))
	pixels := make([]byte, side*side)
	for i := range pixels {
		x, y := (tile%6-3)*side+i%side, (tile/6-2)*side+i/side
		pixels[i] = shade(complex(-0.745+step*float64(x), 0.113+step*float64(y)))
	}

	histogram.Lock()
	histogram.counts[pixels[0]]++
	histogram.Unlock()
	finished <- pixels
}

func shade(c complex128) byte {
	var z complex128
	for n := range *depth {
		z = z*z + c
		if real(z)*real(z)+imag(z)*imag(z) > 4 {
			return byte(n)
		}
	}
	return 0
}

func encode(finished <-chan []byte, checksum chan<- uint32) {
	var sum uint32
	for pixels := range finished {
		sum ^= crc32.ChecksumIEEE(pixels)
	}
	checksum <- sum
}
