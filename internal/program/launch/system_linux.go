package launch

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"syscall"
	"unsafe"
)

// Detach keeps the terminal and its signals from a command, and has the command killed when the
// thread that starts it ends. The caller must stay locked to that thread until the command has exited.
func Detach(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
}

// SocketPair returns both ends of a link.
func SocketPair() (a, b *net.UnixConn, err error) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}

	var ends []*net.UnixConn
	for _, fd := range pair {
		_ = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_SNDBUF, linkBuffer) // less is only slower
		file := os.NewFile(uintptr(fd), "link")
		if conn, connErr := net.FileConn(file); connErr == nil {
			ends = append(ends, conn.(*net.UnixConn))
		} else {
			err = connErr
		}
		_ = file.Close() // the connection has a copy
	}

	if err != nil {
		for _, end := range ends {
			err = errors.Join(err, end.Close())
		}
		return nil, nil, err
	}
	return ends[0], ends[1], nil
}

// endsBySignal waits until a child has ended, and reports whether a signal has killed it. The child can still be waited for.
func endsBySignal(pid int) bool {
	const byPID, exited = 1, 1 // P_PID, CLD_EXITED
	var info struct {
		_, _, code int32
		_          [116]byte
	}

	for {
		_, _, errno := syscall.Syscall6(syscall.SYS_WAITID, byPID, uintptr(pid), uintptr(unsafe.Pointer(&info)), syscall.WEXITED|syscall.WNOWAIT, 0, 0)
		if errno != syscall.EINTR {
			return errno == 0 && info.code != exited
		}
	}
}
