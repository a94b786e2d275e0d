// A goroutine with a weak pointer, or with mapped memory, stays at home.
package main

import (
	"fmt"
	"syscall"
	"weak"
)

func follow(p weak.Pointer[[4]int], done chan<- bool) { p.Value()[0]++; done <- true }

func fill(page []byte, done chan<- bool) { page[0] = 2; done <- true }

func main() {
	value, done := new([4]int), make(chan bool)
	page, err := syscall.Mmap(-1, 0, 4096, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	go follow(weak.Make(value), done)
	go fill(page, done)
	<-done
	<-done
	fmt.Println(value, page[0], err)
}
