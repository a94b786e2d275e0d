// Goroutines take turns at standard input, first unbuffered and then through one reader.
package main

import (
	"encoding/csv"
	"fmt"
	"os"

	"corpus/internal/steps"
)

func main() {
	var word string
	scan := func() { fmt.Scan(&word); fmt.Println(word) }
	steps.InTurn(scan, scan, scan)

	in := csv.NewReader(os.Stdin)
	read := func() { fmt.Println(in.Read()) }
	steps.InTurn(read, read, read)
}
