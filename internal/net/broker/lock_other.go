//go:build !windows && (!unix || aix || solaris)

package broker

import (
	"errors"
	"os"
)

// flock always fails on this system: a store that two servers can open loses acknowledged records.
func flock(string) (*os.File, error) {
	return nil, errors.New("this system has no lock on files that distgear knows")
}

// unlock does nothing on this system, where closing the file is enough.
func unlock(*os.File) {}
