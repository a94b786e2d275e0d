// A goroutine that is given a file stays with it.
package main

import (
	"fmt"
	"io"
	"os"

	"corpus/internal/steps"
)

func write(w *os.File) {
	steps.InTurn(func() { fmt.Println("its child needs no file") })
	fmt.Fprintln(w, "through the pipe")
	w.Close()
}

func main() {
	r, w, _ := os.Pipe()
	go write(w)
	text, _ := io.ReadAll(r)
	fmt.Print(string(text))
}
