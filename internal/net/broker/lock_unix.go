//go:build unix && !aix && !solaris

package broker

import (
	"errors"
	"os"
	"syscall"
)

// flock opens a file and locks it until it is closed. It returns errLocked if the file is locked
// already.
func flock(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}

	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = f.Close() // nothing was written
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, errLocked
		}
		return nil, err
	}
	return f, nil
}

// unlock releases the lock of flock. Closing the file is not enough: a child process that another
// goroutine is starting has the file open too, until it executes its program.
func unlock(f *os.File) {
	_ = syscall.Flock(int(f.Fd()), syscall.LOCK_UN) // fails only if the file is closed already
}
