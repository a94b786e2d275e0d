// The working directory belongs to the whole program.
package main

import (
	"os"
	"path/filepath"

	"corpus/internal/steps"
)

func main() {
	os.MkdirAll("outer/inner/core", 0o700)
	os.Chdir("outer")
	steps.Watch(func() any { names, _ := filepath.Glob("*"); return names },
		func() {}, func() { os.Chdir("inner") }, func() { os.Chdir("..") })
}
