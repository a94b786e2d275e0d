// Package sides implements the measured processes: hubs, callers and workers on DistGear, plain
// NATS, gRPC and Go's own primitives. A process answers the questions of its parent, package main,
// and checks every result that it gets. The parent decides what runs when.
//
// Files:
//
//   - gear.go, nats.go, grpc.go: commands and plans on each side
//   - exec.go: executors
//   - durable.go, waiting.go: durable events
//   - shared.go, values.go: locks, maps and queues, of DistGear and of Go
//   - transactions.go, spaces.go: transactions and tuple spaces
//   - jetstream.go: a map and a queue on JetStream, by hand
//   - adder.go: the load during a hub takeover
//   - load.go, memory.go: the payloads, timed loops and checks that all sides share
package sides

import (
	"fmt"
	"strings"

	"github.com/distgear/distgear/bench/proc"
)

// Short names for the types of package proc.
type (
	spec  = proc.Spec
	reply = proc.Reply
	role  = proc.Role
)

// New returns the role that sp describes.
func New(sp proc.Spec) (*proc.Role, error) {
	switch sp.Side {
	case "distgear":
		if strings.HasPrefix(sp.Row, "shared-") || strings.HasPrefix(sp.Row, "copies-") {
			return sharedRole(sp)
		}
		if strings.HasPrefix(sp.Row, "exec-") {
			return execRole(sp)
		}
		if strings.HasPrefix(sp.Row, "durable-") {
			return durableRole(sp)
		}
		return gearRole(sp)
	case "go":
		return goRole(sp)
	case "nats":
		return natsRole(sp)
	case "jetstream":
		return jetStreamRole(sp)
	case "grpc":
		return grpcRole(sp)
	}
	return nil, fmt.Errorf("no side %q", sp.Side)
}
