// The environment, the arguments and the flags belong to the whole program.
package main

import (
	"flag"
	"os"

	"corpus/internal/steps"
)

func main() {
	flag.Int("level", 0, "a number")
	os.Setenv("COLOUR", "red")
	steps.Watch(func() any { return []any{os.Getenv("COLOUR"), os.Args[1:], flag.Lookup("level").Value, flag.Args()} },
		flag.Parse,
		func() { os.Setenv("COLOUR", "green") },
		func() { os.Unsetenv("COLOUR") },
		func() { flag.Set("level", "4") },
		func() { os.Args = os.Args[:2] },
	)
}
