// Output is captured by assigning to os.Stdout, as tests do, while the printing goroutine runs.
package main

import (
	"fmt"
	"io"
	"os"
)

func main() {
	turn := make(chan bool)
	go func() {
		for range turn {
			fmt.Println("hello")
			turn <- true
		}
	}()
	greet := func() { turn <- true; <-turn }
	greet()

	original := os.Stdout
	r, w, _ := os.Pipe()
	os.Stdout = w
	greet()
	os.Stdout = original
	w.Close()

	text, _ := io.ReadAll(r)
	fmt.Printf("captured %q\n", text)
	greet()
}
