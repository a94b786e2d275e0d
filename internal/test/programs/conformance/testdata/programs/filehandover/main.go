// A file that one goroutine opens is read and closed by another.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
)

func main() {
	files := make(chan *os.File)
	go func() {
		f, _ := os.Create("notes")
		f.WriteString("first ")
		files <- f
	}()

	f := <-files
	fmt.Println(f.WriteString("second"))
	fmt.Println(f.Seek(2, io.SeekStart))
	text, err := io.ReadAll(f)
	info, _ := f.Stat()
	fmt.Println(string(text), err, info.Size(), f.Close(), errors.Is(f.Close(), os.ErrClosed))
}
