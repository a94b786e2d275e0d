package jobs

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"syscall"
)

const envSSHAgent = "SSH_AUTH_SOCK"

// loginServer matches the name of a process that forwards a user's ssh-agent.
var loginServer = regexp.MustCompile(`^(sshd|dropbear|tailscale|teleport)`)

// dropBorrowedCredentials keeps this process from signing in with anything that ends with a connection of the user, so
// that a host which it reaches now can be dialled again later. It returns the options that its ssh needs for that.
//
// It is not enough that the starter forwards no agent. Many login scripts lead to the agent of another session, and
// another session may have left a shared connection.
func dropBorrowedCredentials() (sshOptions []string) {
	if isForwarded(os.Getenv(envSSHAgent)) {
		_ = os.Unsetenv(envSSHAgent) // it cannot fail
	}
	return []string{"-o", "ControlPath=none", "-o", "IdentityAgent=" + envSSHAgent}
}

// isForwarded reports whether a socket belongs to a login server, and not to an agent of this machine.
func isForwarded(socket string) bool {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Net: "unix", Name: socket})
	if err != nil {
		return false
	}
	defer conn.Close()

	var name []byte
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if peer, err := syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED); err == nil {
				name, _ = os.ReadFile(fmt.Sprintf("/proc/%d/comm", peer.Pid)) // ssh-agent listens, forks, and exits
			}
		})
	}
	return loginServer.Match(name)
}
