// A member joins or dies while the program has state of every kind. The argument says which, and
// the id of that member is on standard input.
package main

import (
	"fmt"
	"os"
)

func readPid() (pid int) {
	fmt.Scan(&pid)
	return pid
}

func main() {
	map[string]func(){"joins": joins, "dies": dies}[os.Args[1]]()
}
