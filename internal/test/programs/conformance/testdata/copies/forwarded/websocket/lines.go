// Package websocket is named like the libraries that notice a cut message, but does not notice one.
package websocket

import (
	"bufio"
	"fmt"
	"io"
)

// PrintLines prints each line of r.
func PrintLines(r io.Reader) {
	for lines := bufio.NewScanner(r); lines.Scan(); {
		fmt.Println("line:", lines.Text())
	}
}
