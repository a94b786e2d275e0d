package cli

// This file reaches a program that has a Config.Dir and no hub. Such a program has no gateway, so the
// command joins it through the socket in that directory, and runs a gateway for itself.

import (
	"context"
	"crypto/rand"
	"log/slog"
	"os"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/internal/hub/dirsocket"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/ops/cli/command"
)

// findProgram returns the network of the program that --dir names. Without that flag, it returns the
// network of a program that runs in the directory of the settings, unless the user has named another
// target. It returns nil if the command is not for such a program.
func (a *app) findProgram(ctx context.Context, otherTarget string) (*dirsocket.Network, error) {
	if a.dir != "" {
		network, err := dirsocket.Find(ctx, a.dir)
		if err != nil {
			return nil, command.Errorf(command.Unreachable, "%w", err)
		}
		return network, nil
	}

	var network *dirsocket.Network
	if s := a.resolveSettings(); otherTarget == "" && s.Dir != "" && s.Hub == "" {
		network, _ = dirsocket.Find(ctx, s.Dir) // a hub with a gateway may use the directory instead
	}
	return network, nil
}

// newProgramClient returns a client for the program on network. Its gateway lasts until the command ends.
func (a *app) newProgramClient(network *dirsocket.Network) (*client, error) {
	ctx, cancel := context.WithTimeout(broker.WithNetwork(a.ctx, network), defaultGetTimeout)
	defer cancel()

	var random [4]byte
	_, _ = rand.Read(random[:]) // it never fails

	quiet := slog.New(slog.DiscardHandler)
	n, err := distgear.Join(ctx, distgear.Config{
		Hub: dirsocket.Address, Cluster: network.Cluster(), Logger: quiet,
		Name: cluster.NodeName(members.CommandName(random)),
	})
	if err != nil {
		return nil, command.Errorf(command.Unreachable, "the program does not respond: %w", err)
	}
	nodeapi.Of(n).ShortLived = true
	a.cleanups = append(a.cleanups, func() {
		ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
		defer cancel()
		_ = n.Leave(ctx) // the command has its result, and the hub forgets a node that is gone
	})

	// Other users can reach the port, but not the directory. The token keeps them out.
	token := rand.Text()
	s, err := gateway.Listen(n, "127.0.0.1:0", gateway.Config{Token: token, Logger: quiet})
	if err != nil {
		return nil, command.Errorf(command.NeverRan, "%w", err)
	}
	served := make(chan error, 1) // the cleanup is the only receiver
	go func() { served <- s.Serve(context.WithoutCancel(a.ctx)) }()
	a.cleanups = append(a.cleanups, func() {
		_ = s.Close()
		<-served
	})

	c := a.newPlainClient(s.URL(), nil)
	c.token, c.ownGateway = token, true
	return c, nil
}

// namedGateways returns the value of --gateway, or else that of its variable.
func (a *app) namedGateways() string {
	if a.gateway != "" {
		return a.gateway
	}
	return os.Getenv("DISTGEAR_GATEWAY")
}
