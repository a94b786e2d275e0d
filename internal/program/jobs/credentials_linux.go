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

// dropForwardedAgent keeps this process from signing in with an agent that ends with a connection of the user, so
// that a host which it reaches now can be dialled again later. The IsDetached of sshconn.Config does the rest.
//
// It is not enough that the starter forwards no agent. Many login scripts lead to the agent of another session.
func dropForwardedAgent() {
	if isForwarded(os.Getenv(envSSHAgent)) {
		_ = os.Unsetenv(envSSHAgent) // it cannot fail
	}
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
