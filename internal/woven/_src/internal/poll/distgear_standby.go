package poll

import (
	"runtime"
	"syscall"
)

// DGWakeReadersWith makes what arrives at another descriptor wake those who wait to read from this one.
func (fd *FD) DGWakeReadersWith(other int) error {
	if errno := runtime.DGWakeReadersWith(other, fd.pd.runtimeCtx); errno != 0 {
		return syscall.Errno(errno)
	}
	return nil
}
