// Goroutines read a file that main has opened or mapped. They see each earlier change of it, and its end.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
	"unsafe"

	"corpus/internal/steps"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func show(f *os.File, offset int64) {
	steps.InTurn(func() {
		text := make([]byte, 6)
		n, err := f.ReadAt(text, offset)
		fmt.Printf("%q, end: %v, closed: %v\n", text[:n], err == io.EOF, errors.Is(err, os.ErrClosed))
	}, func() {})
}

func readsAtOffsets() {
	f := must(os.Create("first"))
	f.WriteString("before" + strings.Repeat(".", 200_000) + "end")
	os.Remove("first")
	for range 3 {
		show(f, 0)
	}
	show(f, 200_006)

	f.WriteAt([]byte("after!"), 0)
	for range 3 {
		show(f, 0)
	}

	// The next file gets the same descriptor.
	f.Close()
	other := must(os.Create("second"))
	other.WriteString("second")
	for range 3 {
		show(f, 0)
	}
	show(other, 0)
}

func readsMappings() {
	var mapped []byte
	var word string
	look := func() { fmt.Println(string(mapped[4096:4100]), word) }

	for _, name := range []string{"left", "next"} {
		f := must(os.Create(name))
		f.WriteString(strings.Repeat(name, 2048))
		mapped = must(syscall.Mmap(int(must(syscall.Open(name, syscall.O_RDONLY, 0))), 0, 8192, syscall.PROT_READ, syscall.MAP_SHARED))
		word = unsafe.String(&mapped[0], 4)
		os.Remove(name)
		steps.InTurn(look, look, look)

		f.WriteAt([]byte("news"), 4096)
		steps.InTurn(look, look, look)
		steps.InTurn(func() { fmt.Println(syscall.Munmap(mapped)) })
	}
}

// gone has strings whose mappings no longer exist when the variables are first shared. Nothing reads them.
var gone [2]string

func leavesStringsBehind() {
	for i, protection := range []int{syscall.PROT_READ, syscall.PROT_READ | syscall.PROT_WRITE} {
		mapped := must(syscall.Mmap(-1, 0, 1<<20, protection, syscall.MAP_ANON|syscall.MAP_PRIVATE))
		gone[i] = unsafe.String(&mapped[0], 4)
		defer syscall.Munmap(mapped)
	}
}

// passesStrings has goroutines cut strings out of a mapping, and others use them as values and as keys.
func passesStrings() {
	os.WriteFile("words", []byte(strings.Repeat("one two six two ", 1000)), 0o600)
	mapped := must(syscall.Mmap(must(syscall.Open("words", syscall.O_RDONLY, 0)), 0, 16_000, syscall.PROT_READ, syscall.MAP_SHARED))

	words, counts, long := make(chan string, 12), map[string]int{}, make([]string, 3)
	steps.Together(3, func(i int) {
		long[i] = unsafe.String(&mapped[4*i], 5000)
		for _, word := range strings.Fields(long[i])[:4] {
			words <- word
		}
	})
	for range cap(words) {
		steps.InTurn(func() { counts[<-words]++ })
	}
	show := func() { fmt.Println(counts, counts["two"], strings.Count(long[2], "six"), len(gone[0])) }
	steps.InTurn(show, show, show)

	// The last commit before the end of the mapping has yet to be made.
	long[0] = unsafe.String(&mapped[8], 3)
	clear(counts)
	syscall.Munmap(mapped)
	steps.InTurn(func() { fmt.Println(len(long[0])) })
}

func main() {
	leavesStringsBehind()
	readsAtOffsets()
	readsMappings()
	passesStrings()
}
