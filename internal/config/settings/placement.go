package settings

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/distgear/distgear/internal/net/address"
)

// InMemory is the value of Dir that asks for memory.
const InMemory = ":memory:"

// CheckPlacement returns an error if a node would keep its data apart from the cluster that its settings describe.
func (s *Settings) CheckPlacement() error {
	switch {
	case s.Serve != "" && s.Hub != "" && !mayBeOwnHub(s.Serve, s.Hub):
		return fmt.Errorf("both Serve and Hub are set: this process would host a hub of its own at %s, and not join the one at %s; remove one of the two",
			address.Redact(s.Serve), address.Redact(s.Hub))
	case s.Serve != "" && s.Route != "" && s.Peers == "" && !strings.Contains(s.Serve, "://"):
		return fmt.Errorf("this hub has a Route and no Peers, so it would be a cluster of its own: set DISTGEAR_PEERS (--peers) to the routes of all three hubs, or remove the route %s",
			address.Redact(s.Route))
	case s.Serve == "" && s.Hub == "" && (s.Route != "" || s.Peers != ""):
		return errors.New("this process has a Route or Peers, but would run alone: set DISTGEAR_SERVE=:4222 to host one of the hubs or DISTGEAR_HUB to join them, or remove both settings")
	}
	return nil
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

// mayBeOwnHub reports whether the addresses in hub may lead to the hub that serve starts.
func mayBeOwnHub(serve, hub string) bool {
	if strings.Contains(serve, "://") { // nodes join such a hub at any of the NATS servers
		return true
	}
	return sharesPort(serve, hub)
}
