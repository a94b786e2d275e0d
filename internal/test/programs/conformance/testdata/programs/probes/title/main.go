// Title overwrites the start of its name, and prints that of the command line which ps would show.
package main

import (
	"fmt"
	"os"
	"unsafe"
)

func main() {
	n := copy(unsafe.Slice(unsafe.StringData(os.Args[0]), len(os.Args[0])), "busy")
	line, err := os.ReadFile("/proc/self/cmdline")
	if err != nil {
		panic(err)
	}
	fmt.Println(string(line[:n]))
}
