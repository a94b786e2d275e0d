//go:build !linux

package launch

import (
	"errors"
	"net"
	"os/exec"
)

// Detach does nothing: woven programs need Linux.
func Detach(*exec.Cmd) {}

// SocketPair fails: woven programs need Linux.
func SocketPair() (a, b *net.UnixConn, err error) { return nil, nil, errors.ErrUnsupported }
