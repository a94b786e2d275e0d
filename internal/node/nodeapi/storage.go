package nodeapi

import (
	"fmt"

	"github.com/distgear/distgear/internal/net/fault"
)

// RequireStorage returns fault.ErrInvalid if durable work would be only in memory, and the user has not asked for
// that. kind and name say which work is submitted. RequireStorage does no I/O.
func (n *Node) RequireStorage(kind, name string) error {
	if n.IsUnstored == nil || !n.IsUnstored() {
		return nil
	}

	if n.IsAlone {
		return fmt.Errorf(`%w: %s %q is durable, but this process has no directory to store it in: add Dir: "data" to its distgear.Config, or set DISTGEAR_DIR=data; `+
			"to accept that it ends with the process, use DISTGEAR_DIR=:memory: or Dir: distgear.InMemory", fault.ErrInvalid, kind, name)
	}
	return fmt.Errorf(`%w: %s %q is durable, but the hub has no directory to store it in: start the hub with --dir data, or add Dir: "data" to the Config that hosts it; `+
		"to accept that it ends with the hub, use --dir :memory: or Dir: distgear.InMemory", fault.ErrInvalid, kind, name)
}
