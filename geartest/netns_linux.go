package geartest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
)

// A lan is a switch in its own network namespace, and the namespaces connected to it. It has no
// route to the outside, so its addresses are private.
type lan struct {
	t      testing.TB
	prefix string // of the namespaces' names
}

// String returns the common prefix of the namespaces' names.
func (l *lan) String() string { return l.prefix }

// A lanHost is a host's namespace, its port at the switch, and its address.
type lanHost struct{ namespace, port, addr string }

// lanCount numbers the networks of this process.
var lanCount atomic.Int64

// netnsDir is where `ip netns` keeps namespaces.
const netnsDir = "/run/netns"

func newLAN(t testing.TB) (*lan, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("not root")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		return nil, err
	}

	removeStaleNamespaces()
	l := &lan{t: t, prefix: fmt.Sprintf("geartest-%d-%d-", os.Getpid(), lanCount.Add(1))}
	sw := l.prefix + "switch"
	t.Cleanup(func() { l.remove(sw) })
	return l, l.ip([]string{"netns", "add", sw},
		[]string{"-n", sw, "link", "add", "bridge", "type", "bridge"},
		[]string{"-n", sw, "link", "set", "bridge", "up"})
}

// addHost creates the n-th host and connects it to the switch.
func (l *lan) addHost(n int) (lanHost, error) {
	if n > 250 {
		return lanHost{}, errors.New("more hosts than addresses")
	}

	p := lanHost{namespace: l.prefix + strconv.Itoa(n), port: "port" + strconv.Itoa(n), addr: fmt.Sprintf("10.93.0.%d", n+1)}
	sw := l.prefix + "switch"
	l.t.Cleanup(func() { l.remove(p.namespace) })
	return p, l.ip([]string{"netns", "add", p.namespace},
		[]string{"-n", sw, "link", "add", p.port, "type", "veth", "peer", "name", "eth0", "netns", p.namespace},
		[]string{"-n", sw, "link", "set", p.port, "master", "bridge", "up"},
		[]string{"-n", p.namespace, "link", "set", "lo", "up"},
		[]string{"-n", p.namespace, "addr", "add", p.addr + "/24", "dev", "eth0"},
		[]string{"-n", p.namespace, "link", "set", "eth0", "up"})
}

// setConnected connects a host to the switch or disconnects it. The port leaves the bridge rather
// than going down, so that the host's own interface stays up, as with a cut further away. Without
// a carrier, the kernel would report to programs that the network is unreachable.
func (l *lan) setConnected(p lanHost, in bool) error {
	how := []string{"nomaster"}
	if in {
		how = []string{"master", "bridge"}
	}
	return l.ip(append([]string{"-n", l.prefix + "switch", "link", "set", p.port}, how...))
}

// ip runs the ip command once for each list of arguments, and stops at the first error.
func (l *lan) ip(commands ...[]string) error {
	for _, args := range commands {
		if out, err := exec.CommandContext(l.t.Context(), "ip", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)))
		}
	}
	return nil
}

func (l *lan) remove(namespace string) {
	if _, err := os.Stat(filepath.Join(netnsDir, namespace)); errors.Is(err, fs.ErrNotExist) {
		return // it was never created
	}
	if out, err := exec.Command("ip", "netns", "del", namespace).CombinedOutput(); err != nil { //nolint:noctx // the test's context is over
		l.t.Errorf("removing network namespace %s: %v: %s", namespace, err, out)
	}
}

// removeStaleNamespaces removes the namespaces of test processes that died before their cleanup.
// The name of a namespace contains the ID of its process.
func removeStaleNamespaces() {
	names, err := filepath.Glob(filepath.Join(netnsDir, "geartest-*"))
	if err != nil {
		return // only a bad pattern
	}
	for _, name := range names {
		pid, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(name), "geartest-"), "-")
		if _, err := os.Stat("/proc/" + pid); errors.Is(err, fs.ErrNotExist) {
			_ = exec.Command("ip", "netns", "del", filepath.Base(name)).Run() //nolint:noctx // another process may be sweeping, too
		}
	}
}
