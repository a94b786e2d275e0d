package settings

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/spelling"
	"github.com/distgear/distgear/internal/net/address"
)

// InMemory is the value of Dir that asks for memory.
const InMemory = ":memory:"

// lookupTimeout limits the resolution of a host name.
const lookupTimeout = 5 * time.Second

// CheckPlacement returns an error if a node would keep its data apart from the cluster that its settings describe,
// or would host a hub without the encryption that they suggest.
func (s *Settings) CheckPlacement() error {
	if err := CheckDir(s.Dir); err != nil {
		return err
	}

	switch {
	case s.Serve != "" && s.Hub != "" && !s.isOwnHub():
		return fmt.Errorf("both Serve and Hub are set: this process would host a hub of its own at %s, and not join the one at %s; remove one of the two",
			address.Redact(s.Serve), address.Redact(s.Hub))
	case s.Serve != "" && s.Route != "" && s.Peers == "" && !strings.Contains(s.Serve, "://"):
		return fmt.Errorf("this hub has a Route and no Peers, so it would be a cluster of its own: set DISTGEAR_PEERS (--peers) to the routes of all three hubs, or remove the route %s",
			address.Redact(s.Route))
	case s.Serve == "" && s.Hub == "" && (s.Route != "" || s.Peers != ""):
		return errors.New("this process has a Route or Peers, but would run alone: set DISTGEAR_SERVE=:4222 to host one of the hubs or DISTGEAR_HUB to join them, or remove both settings")
	case s.Credentials != "" && s.TLS == "" && listensBeyondLoopback(s.Serve):
		return errors.New("this process hosts a hub, which does not use Credentials, so its connections would not be encrypted: set DISTGEAR_TLS to a directory that `distgear certs` has made, or remove Credentials")
	}
	return nil
}

// CheckDir returns an error if dir looks like a misspelling of InMemory.
func CheckDir(dir string) error {
	const maxMistakes = 3 // as in ":mem:"
	if dir == InMemory || !strings.Contains(dir, ":") || strings.Contains(dir, "/") || spelling.Distance(strings.ToLower(dir), InMemory) > maxMistakes {
		return nil
	}
	return fmt.Errorf("the directory is %q: write %s to keep the data in memory, or ./%s for a directory with that name", dir, InMemory, dir)
}

// CheckOverriddenDir returns an error if the program stores its data elsewhere than the environment says. An operator
// who names a directory mounts a volume there and backs it up, so data in another place is at risk.
func (s *Settings) CheckOverriddenDir() error {
	named := os.Getenv(Named("dir").Variable)
	if named == "" || named == InMemory || s.Hub != "" && s.Serve == "" || isSameDir(named, s.Dir) {
		return nil
	}
	return fmt.Errorf("DISTGEAR_DIR=%s would be ignored, because the program sets Dir to %q: unset the variable, or write Dir: cmp.Or(os.Getenv(\"DISTGEAR_DIR\"), %q)", named, s.Dir, s.Dir)
}

func isSameDir(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA == nil && errB == nil {
		return os.SameFile(infoA, infoB)
	}

	absA, errA := filepath.Abs(a)
	absB, errB := filepath.Abs(b)
	return errA == nil && errB == nil && absA == absB
}

// isOwnHub reports whether Hub leads to the cluster of the hub that Serve starts.
func (s *Settings) isOwnHub() bool {
	hubs, _ := address.Servers(s.Hub) // a faulty address leads nowhere
	if strings.Contains(s.Serve, "://") {
		own, _ := address.Servers(s.Serve)
		return slices.ContainsFunc(hubs, func(hub *url.URL) bool {
			return slices.ContainsFunc(own, func(u *url.URL) bool { return u.Host == hub.Host })
		})
	}

	// Peers name the cluster, so Hub may be a name that all three hubs share. Without them, each machine that has
	// these settings would be a cluster of its own.
	host, port, err := address.Listen(s.Serve)
	return err == nil && slices.ContainsFunc(hubs, func(hub *url.URL) bool {
		return hub.Port() == strconv.Itoa(port) && (s.Peers != "" || hub.Hostname() == host || isThisMachine(hub.Hostname()))
	})
}

// isThisMachine reports whether host resolves to an address of this machine.
func isThisMachine(host string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host) // an unknown name is not this machine's
	own, _ := net.InterfaceAddrs()                          // without them, only loopback is

	return slices.ContainsFunc(ips, func(ip net.IP) bool {
		return ip.IsLoopback() || ip.IsUnspecified() || slices.ContainsFunc(own, func(a net.Addr) bool {
			network, ok := a.(*net.IPNet)
			return ok && network.IP.Equal(ip)
		})
	})
}

// listensBeyondLoopback reports whether serve starts a NATS server that other machines can reach.
func listensBeyondLoopback(serve string) bool {
	host, _, err := address.Listen(serve)
	return err == nil && !strings.Contains(serve, "://") && host != "localhost" && !net.ParseIP(host).IsLoopback()
}
