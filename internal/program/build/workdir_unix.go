//go:build linux || darwin

package build

import (
	"os"
	"path/filepath"
	"syscall"
	"time"
)

// abandonedAfter is the age from which a directory that is not locked is removed. A younger one
// may be about to be locked.
const abandonedAfter = time.Minute

// makeWorkDir makes a directory in parent, which is locked until it is closed or this process
// ends. It removes the directories that killed processes have left.
func makeWorkDir(parent string) (*os.File, error) {
	if err := os.MkdirAll(parent, 0o777); err != nil {
		return nil, err
	}

	entries, _ := os.ReadDir(parent)
	for _, entry := range entries {
		if info, err := entry.Info(); err != nil || time.Since(info.ModTime()) < abandonedAfter {
			continue
		}
		if abandoned, err := lockDir(filepath.Join(parent, entry.Name())); err == nil {
			_ = os.RemoveAll(abandoned.Name())
			_ = abandoned.Close()
		}
	}

	name, err := os.MkdirTemp(parent, "")
	if err != nil {
		return nil, err
	}
	return lockDir(name)
}

func lockDir(name string) (*os.File, error) {
	dir, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = dir.Close()
		return nil, &os.PathError{Op: "lock", Path: name, Err: err}
	}
	return dir, nil
}
