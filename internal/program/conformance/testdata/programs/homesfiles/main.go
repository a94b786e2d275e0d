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

func main() {
	readsAtOffsets()
	readsMappings()
}
