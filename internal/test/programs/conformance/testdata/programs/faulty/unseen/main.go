// Assembly writes a field through an address in disguise, which no write barrier can see.
// The margins keep writes to neighbouring objects from marking the field's card.
package main

import (
	"fmt"
	"unsafe"
)

type gauge struct {
	before  [8192]byte
	reading int64
	after   [8192]byte
}

func store(address, value int64)

//go:noinline
func addressOf(p *int64) int64 { return int64(uintptr(unsafe.Pointer(p))) }

func main() {
	g, turn := new(gauge), make(chan int64)
	go func() {
		for value := range turn {
			store(addressOf(&g.reading), value)
			turn <- g.reading
		}
	}()

	for i := range int64(3) {
		turn <- i + 1
		<-turn
	}
	fmt.Println(g.reading)
}
