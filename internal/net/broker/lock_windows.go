package broker

import (
	"errors"
	"os"
	"syscall"
)

// flock opens a file without sharing, which locks it until it is closed. It returns errLocked if
// the file is open already.
func flock(path string) (*os.File, error) {
	name, err := syscall.UTF16PtrFromString(path)
	if err != nil {
		return nil, err
	}

	const sharingViolation = syscall.Errno(32)
	h, err := syscall.CreateFile(name, syscall.GENERIC_READ|syscall.GENERIC_WRITE, 0, nil, syscall.OPEN_ALWAYS, syscall.FILE_ATTRIBUTE_NORMAL, 0)
	switch {
	case errors.Is(err, sharingViolation):
		return nil, errLocked
	case err != nil:
		return nil, err
	}
	return os.NewFile(uintptr(h), path), nil
}

// unlock does nothing on this system, where closing the file is enough.
func unlock(*os.File) {}
