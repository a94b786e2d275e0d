// A member joins, dies or leaves while the program has state of every kind. The argument says which,
// and the id of that member is on standard input.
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
	map[string]func(){"joins": joins, "dies": dies, "served": served, "rests": rests}[os.Args[1]]()
}
