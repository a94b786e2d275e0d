package launch

import (
	"io"
	"os"
	"reflect"
	"sync"
)

// ShareOutputs returns writers that several processes can use at once. Files stay files, so that
// processes inherit them, and equal writers stay equal, so that they get one pipe.
func ShareOutputs(stdout, stderr io.Writer) (sharedOut, sharedErr io.Writer) {
	mu := new(sync.Mutex)
	share := func(w io.Writer) io.Writer {
		switch w.(type) {
		case nil:
			return io.Discard
		case *os.File:
			return w
		}
		return &lockedWriter{mu, w}
	}

	sharedOut = share(stdout)
	if reflect.ValueOf(stdout).Comparable() && stdout == stderr {
		return sharedOut, sharedOut
	}
	return sharedOut, share(stderr)
}

type lockedWriter struct {
	mu *sync.Mutex
	w  io.Writer
}

// Write implements io.Writer.
func (l *lockedWriter) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.w.Write(b)
}
