package broker

import (
	"syscall"
	"testing"
)

// A child process that is being started holds a duplicate of each open file, as this test does.
func TestUnlockDir_WhileAChildIsStarted(t *testing.T) {
	dir := t.TempDir()
	lock, err := LockDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	inherited, err := syscall.Dup(int(lock.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(inherited)

	UnlockDir(lock)
	if lock, err = LockDir(dir); err != nil {
		t.Fatal(err)
	}
	UnlockDir(lock)
}
