// Goroutines run commands, which inherit the program's environment.
package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"corpus/internal/steps"
)

func main() {
	os.Setenv("GREETING", "hello")
	var outputs [3]bytes.Buffer
	steps.Together(3, func(i int) {
		cmd := exec.Command("sh", "-c", `read n; echo $GREETING $n; exit $n`)
		cmd.Stdin, cmd.Stdout = strings.NewReader(fmt.Sprintln(i)), &outputs[i]
		fmt.Fprintln(&outputs[i], cmd.Run())
	})
	for i := range outputs {
		outputs[i].WriteTo(os.Stdout)
	}
}
