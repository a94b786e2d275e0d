package sshconn

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A site is a real sshd on a loopback port, and an ssh on the PATH that finds it under every name. That ssh is a
// wrapper with a -F of its own, as some users have.
type site struct {
	t   *testing.T
	dir string
}

// newSite puts config ahead of the settings for all hosts. It may name the site's folder as $SITE, in which the key
// "user" is accepted and "stranger" is refused.
func newSite(t *testing.T, config string) *site {
	testkit.InStep(t, "machines", "it needs root and sshd")
	s := &site{t: t, dir: t.TempDir()}
	s.sh(`for key in host user stranger; do ssh-keygen -q -t ed25519 -N '' -f $key; done
		printf '#!/bin/sh\nexec %s -F %s/config "$@"\n' $(command -v ssh) $PWD >ssh && chmod +x ssh
		echo "* $(cat host.pub)" >known; mkdir -p /run/sshd`)
	t.Setenv("PATH", s.dir+":"+os.Getenv("PATH"))
	t.Setenv("SSH_AUTH_SOCK", "")

	config += fmt.Sprintf("\nHost *\n HostName 127.0.0.1\n Port %d\n HostKeyAlias site\n IdentitiesOnly yes\n UserKnownHostsFile $SITE/known\n", s.listen())
	if err := os.WriteFile(filepath.Join(s.dir, "config"), []byte(strings.ReplaceAll(config, "$SITE", s.dir)), 0o600); err != nil {
		t.Fatal(err)
	}
	return s
}

// listen starts an sshd for each connection to the port that it returns.
func (s *site) listen() (port int) {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		s.t.Fatal(err)
	}
	var servers sync.WaitGroup
	s.t.Cleanup(func() {
		listener.Close()
		servers.Wait()
	})

	servers.Go(func() {
		for {
			conn, err := listener.AcceptTCP()
			if err != nil {
				return
			}
			socket, _ := conn.File() // without it, the login fails
			conn.Close()

			sshd := exec.CommandContext(s.t.Context(), "/usr/sbin/sshd", "-i", "-f", os.DevNull, "-h", s.dir+"/host", "-E", s.dir+"/log",
				"-o", "StrictModes=no", "-o", "AuthorizedKeysFile="+s.dir+"/user.pub")
			sshd.Stdin, sshd.Stdout = socket, socket
			err = sshd.Start()
			socket.Close()
			if err == nil {
				servers.Go(func() { _ = sshd.Wait() })
			}
		}
	})
	return listener.Addr().(*net.TCPAddr).Port
}

func (s *site) sh(script string) {
	s.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = s.dir
	if output, err := cmd.CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v\n%s", script, err, output)
	}
}

// dial returns the error of Dial, and hangs up.
func (s *site) dial(host string, config Config) error {
	conn, err := Dial(s.t.Context(), host, config)
	if err == nil {
		conn.HangUp(CloseTimeout)
	}
	return err
}

func (s *site) expectDenial(host string, config Config, words ...string) {
	s.t.Helper()
	err := s.dial(host, config)
	if link := (*LinkError)(nil); !errors.As(err, &link) || !link.IsDenied {
		s.t.Errorf("%s: got %v, want a denial", host, err)
		return
	}
	for _, want := range words {
		if !strings.Contains(err.Error(), want) {
			s.t.Errorf("%s: %q lacks %q", host, err, want)
		}
	}
}

func TestSSHD_ARefusedKeyIsNamed(t *testing.T) {
	s := newSite(t, `
Host quiet
 LogLevel QUIET
Host verbose
 LogLevel DEBUG3
Host behind-plain
 ProxyJump plain
Host behind-quiet
 ProxyJump quiet
Host *
 IdentityFile $SITE/stranger`)

	for _, host := range []string{"plain", "quiet", "verbose", "behind-plain"} {
		s.expectDenial(host, Config{}, "Permission denied (")
	}

	// The level of the ssh for a jump host is the user's.
	if err := s.dial("behind-quiet", Config{}); err == nil || !strings.Contains(err.Error(), "`ssh -v behind-quiet true`") {
		t.Errorf("got %v, want advice", err)
	}
}

func TestSSHD_ADetachedConnectionBorrowsNoWay(t *testing.T) {
	// The jump host "borrowed" can only be entered through the shared connection of another session.
	s := newSite(t, `
Host borrowed
 IdentityFile $SITE/stranger
 ControlPath $SITE/shared
 LogLevel QUIET
Host one-jump
 ProxyJump borrowed
Host first-of-three
 ProxyJump borrowed,own,own
Host last-of-two
 ProxyJump own,borrowed
Host nested
 ProxyJump one-jump
Host by-command
 ProxyCommand ssh -W %h:%p borrowed
Host own-three
 ProxyJump own,%r@own,ssh://own
Host own-nested
 ProxyJump own-three
Host own-command
 ProxyCommand ssh -W %h:%p own
Host own-over-command
 ProxyJump own-command
Host * !borrowed
 IdentityFile $SITE/user`)
	s.sh("./ssh -i user -M -N -f borrowed >master 2>&1")
	t.Cleanup(func() { s.sh("./ssh -O exit borrowed || true") }) // it may have ended with its sshd

	for _, host := range []string{"borrowed", "one-jump", "first-of-three", "last-of-two", "nested", "by-command"} {
		if err := s.dial(host, Config{}); err != nil {
			t.Errorf("%s, attended: %v", host, err)
		}
		s.expectDenial(host, Config{IsDetached: true}, "Permission denied (", "no shared connection")
	}
	for _, host := range []string{"own", "own-three", "own-nested", "own-command", "own-over-command"} {
		if err := s.dial(host, Config{IsDetached: true}); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}
}
