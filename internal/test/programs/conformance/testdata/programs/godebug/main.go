// A change of GODEBUG holds for the whole program.
package main

import (
	"archive/tar"
	"bytes"
	"os"

	"corpus/internal/steps"
)

func main() {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	w.WriteHeader(&tar.Header{Name: "../outside"})
	w.Close()

	// The library reads one of these settings, and the runtime the other.
	view := func() any {
		_, err := tar.NewReader(bytes.NewReader(archive.Bytes())).Next()
		return []any{err, recoversNil()}
	}
	set := func(value string) func() { return func() { os.Setenv("GODEBUG", value) } }
	steps.Watch(view, set("tarinsecurepath=0"), set("panicnil=1"), set("tarinsecurepath=0,panicnil=1"),
		func() { os.Unsetenv("GODEBUG") }, set("tarinsecurepath=0"), os.Clearenv)
}

func recoversNil() (isNil bool) {
	defer func() { isNil = recover() == nil }()
	panic(nil)
}
