package bundle

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"unsafe"
)

// Unpack is the agent's first step. It copies the woven part of the bundle, which is open as fd,
// into memory, closes fd, and gives this process the bundle's name, which it had before the stub ran.
func Unpack(fd int) (*Unpacked, error) {
	origin, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", fd))
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), origin)
	defer file.Close() //nolint:errcheck // only read

	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	woven, config, err := Read(file, size)
	if err != nil {
		return nil, err
	}

	memory, err := createInMemory(config.Name)
	if err != nil {
		return nil, err
	}
	if _, err := io.Copy(memory, woven); err != nil {
		_ = memory.Close()
		return nil, err
	}

	_ = os.WriteFile("/proc/self/comm", []byte(filepath.Base(origin)), 0) // only for ps and its kin
	return &Unpacked{Config: config, Origin: origin, Woven: memory}, nil
}

// createInMemory returns a file that vanishes with this process. Others can open it by its Name.
func createInMemory(name string) (*os.File, error) {
	// Linux knows the second flag since 6.3, and needs it if vm.memfd_noexec is 1.
	const closeOnExec, executable = 0x1, 0x10
	memfdCreate, known := map[string]uintptr{"amd64": 319, "arm64": 279}[runtime.GOARCH]
	if !known {
		return nil, os.NewSyscallError("memfd_create", syscall.ENOSYS)
	}

	text := append([]byte(name), 0)
	fd, _, errno := syscall.Syscall(memfdCreate, uintptr(unsafe.Pointer(&text[0])), closeOnExec|executable, 0)
	if errno == syscall.EINVAL {
		fd, _, errno = syscall.Syscall(memfdCreate, uintptr(unsafe.Pointer(&text[0])), closeOnExec, 0)
	}
	if errno != 0 {
		return nil, os.NewSyscallError("memfd_create", errno)
	}
	return os.NewFile(fd, fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), fd)), nil
}
