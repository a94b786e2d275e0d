package sshconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
)

const (
	// connectTimeout limits the wait for a host's first answer, unless the user's ssh has a ConnectTimeout.
	connectTimeout = 10 * time.Second

	// CloseTimeout limits the wait for the other side to end by itself.
	CloseTimeout = 2 * time.Second
)

// sshOptions override what a configuration for interactive use may say. ssh must not ask anything,
// because many hosts would ask at once, and must not open the ports of the user's other sessions. It uses a
// shared connection that exists, but begins none: those who came to share it would be cut at the end of the run.
//
// Cause needs ssh's default level of messages. QUIET hides a refused key, and ERROR hides a server's banner and some
// reasons for a closed connection. Higher levels bury the cause.
func sshOptions() []string {
	return []string{
		"-T", "-x", "-o", "BatchMode=yes", "-o", "ClearAllForwardings=yes", "-o", "RemoteCommand=none", "-o", "ControlMaster=no",
		"-o", "LogLevel=INFO",
	}
}

// startShell starts ssh. The command is only "sh", which means the same to every login shell.
func startShell(host string, config Config) (*Conn, error) {
	theirInput, input, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer theirInput.Close() //nolint:errcheck // ssh has its own copy
	output, theirOutput, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, input.Close())
	}
	defer theirOutput.Close() //nolint:errcheck // ssh has its own copy

	c := &Conn{Lease: Lease, host: host, config: config, input: input, output: output, exited: make(chan struct{})}
	c.Wire = NewWire((*timedOutput)(c), input)
	cmd := exec.Command("ssh", slices.Concat(sshOptions(), config.Options, destination(host), []string{"sh"})...) //nolint:noctx,gosec // HangUp ends it; ParseHosts has checked the name
	if host == Here {
		cmd = exec.Command("sh") //nolint:noctx // the same
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = theirInput, theirOutput, &c.stderr
	cmd.WaitDelay = 100 * time.Millisecond // the master of a shared connection keeps standard error open
	launch.Detach(cmd)

	started := make(chan error)
	go func() {
		defer close(c.exited)
		runtime.LockOSThread() // see launch.Detach
		defer runtime.UnlockOSThread()

		err := cmd.Start()
		if started <- err; err == nil {
			_ = cmd.Wait() // its standard error says more than its exit code
		}
	}()
	if err = <-started; err != nil {
		if errors.Is(err, exec.ErrNotFound) {
			err = errors.New("the command ssh is not on the PATH: install OpenSSH's client")
		}
		return nil, errors.Join(err, input.Close(), output.Close())
	}

	c.process = cmd.Process
	return c, nil
}

// HangUp ends the input of the host, and gives the host some time to clean up. It returns when ssh
// has exited, and makes all reads and writes fail. It may be called several times.
func (c *Conn) HangUp(patience time.Duration) {
	_ = c.input.Close()
	select {
	case <-c.exited:
	case <-time.After(patience):
		_ = c.process.Kill()
		<-c.exited
	}
	_ = c.output.Close()
}

// CloseInput asks the other end to finish, and does not wait.
func (c *Conn) CloseInput() { _ = c.input.Close() }

// Exited is closed when ssh has exited.
func (c *Conn) Exited() <-chan struct{} { return c.exited }

// denial matches what ssh says of a host that is there, and does not let the user in.
var denial = regexp.MustCompile(`(?i)permission denied \(|host key verification failed|authentication failures|access denied|has expired|unable to negotiate`)

// proxyClosed is what ssh says when the command that leads to a host has ended, such as the ssh for a jump host.
const proxyClosed = "Connection closed by UNKNOWN port 65535"

// proxyEchoes matches the lines that each ssh of a chain adds behind the cause of such an end.
var proxyEchoes = regexp.MustCompile(`^(` + proxyClosed + `|(kex|ssh)_exchange_identification: Connection closed by remote host)`)

// Cause returns why a connection has ended by itself, as a *LinkError.
func (c *Conn) Cause() error {
	c.HangUp(CloseTimeout)
	said := cmp.Or(c.stderr.String(), "the connection has ended")
	host := strings.Replace(strings.Join(destination(c.host), " "), "-- ", "", 1)

	if strings.Contains(said, proxyClosed) {
		advice := fmt.Sprintf("\n\t`ssh -v %s true` shows whether the host or a jump host has closed it", host)
		said = cmp.Or(c.stderr.Without(proxyEchoes), said+advice)
	}

	isDenied := denial.MatchString(said)
	if isDenied {
		said += fmt.Sprintf("\n\t`ssh %s true` must work without asking anything: accept the host's key, and use a key of your own or ssh-agent", host)
		if c.config.IsDetached {
			said += "\n\ta detached job uses no shared connection (ControlPath) and no forwarded agent, not even for a jump host"
		}
	}
	return &LinkError{Text: said, IsDenied: isDenied}
}

// configuredTimeout returns the ConnectTimeout that the user's ssh has for a host, or zero.
func configuredTimeout(ctx context.Context, host string) time.Duration {
	seconds, _ := strconv.Atoi(readSettings(ctx, destination(host))["connecttimeout"])
	return time.Duration(seconds) * time.Second
}

// readSettings returns what the user's ssh would use with these arguments, by names in lower case. If ssh fails, there
// are no settings: the ssh that connects then reports the fault.
func readSettings(ctx context.Context, arguments []string) map[string]string {
	cmd := exec.CommandContext(ctx, "ssh", append([]string{"-G"}, arguments...)...) //nolint:gosec // as in startShell
	cmd.WaitDelay = CloseTimeout                                                    // a child of ssh may keep its output open
	output, _ := cmd.Output()

	settings := map[string]string{}
	for line := range strings.Lines(string(output)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		settings[name] = value
	}
	return settings
}
