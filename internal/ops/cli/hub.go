package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/shared"
)

// Docker kills a process 10 s after asking it to stop. If the hub has not left by then, its nodes
// must wait until it counts as lost. So most of that time is reserved for leaving. Requests in
// flight get the rest, after which a client that waits for a result is told where to find it.
const (
	requestGrace = 2 * time.Second // plus one second to respond
	leaveTimeout = 4 * time.Second // plus at most two seconds to say goodbye
)

// allowedOrigins returns the origins from the --origin flag, or else from the environment.
func allowedOrigins(flag []string) []string {
	if len(flag) > 0 {
		return flag
	}
	return strings.FieldsFunc(os.Getenv("DISTGEAR_ORIGINS"), func(r rune) bool { return r == ',' || r == ' ' })
}

func (a *app) hubCmd() *cobra.Command {
	var s settings.Settings
	var listen, http string
	var origins []string
	var maxLevel int
	c := &cobra.Command{
		Use:  "hub",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			log := slog.New(slog.NewTextHandler(a.Errs, nil))
			ctx, token := c.Context(), a.resolveToken()
			resolved := a.resolveSettings()
			rights := cmp.Or(s.Rights, resolved.Rights)
			if 0 < s.ProgramMemory && s.ProgramMemory < 1<<20 {
				a.PrintNote("--program-memory is only %d bytes, so programs will work from disk; a size takes a unit, as in 4GiB", s.ProgramMemory)
			}
			if 0 < s.RetainBytes && s.RetainBytes < 1<<20 {
				a.PrintNote("--retain-bytes is only %d bytes, so the hub will soon refuse durable runs and tasks; a size takes a unit, as in 20GiB", s.RetainBytes)
			}
			if s.Peers != "" {
				a.PrintNote("waiting until two of the hubs %s are up", s.Peers)
			}

			if s.Dir == "" && resolved.Dir == "" {
				s.Dir = defaultHubDir(cmp.Or(s.Cluster, resolved.Cluster, "default"), listen, cmp.Or(s.Peers, resolved.Peers))
			}

			if s.Dir != "" { // Join would take the flag for the program's own choice, and refuse a variable that differs
				_ = os.Unsetenv(settings.Named("dir").Variable) // it fails only for an invalid name
			}

			n, err := distgear.Join(ctx, distgear.Config{
				Name: cluster.NodeName(s.Name), Cluster: s.Cluster, Serve: listen, Route: s.Route, Peers: s.Peers, Dir: s.Dir, Token: token, TTL: s.TTL, Logger: log,
				MemoryBudget: s.MemoryBudget, ProgramMemory: s.ProgramMemory, RetainBytes: s.RetainBytes,
				TLS: resolved.TLS, TLSOptional: s.TLSOptional, Rights: rights, MaxLevel: maxLevel,
			})
			if err != nil {
				return command.Errorf(command.NeverRan, "cannot start the hub: %w%s", err, portInUseHint(err, "--listen"))
			}
			leave := func() error {
				lctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
				defer cancel()
				return n.Leave(lctx)
			}

			server, err := gateway.Listen(n, http, gateway.Config{Token: token, TLS: resolved.TLS, Rights: rights, Logger: log, Origins: allowedOrigins(origins), Grace: requestGrace})
			if err != nil {
				return command.Errorf(command.NeverRan, "cannot start the gateway: %w%s", errors.Join(err, leave()), portInUseHint(err, "--http"))
			}

			ledger := "not known yet: see distgear doctor"
			if h, err := shared.Doctor(ctx, n); err == nil && h.Hub.Name != "" {
				if own := string(n.Name()); h.Hub.Name != own { // Doctor describes the ledger's writer, which is another hub
					h.Hub.Name, h.Ledger.Dir = own, cmp.Or(s.Dir, resolved.Dir, "a directory of its own")
				}
				ledger = describeStorage(&h)
			}

			if a.JSON {
				b, _ := json.Marshal(map[string]string{"hub": address.Redact(n.HubURL()), "gateway": server.URL(), "node": string(n.Name()), "ledger": ledger}) // strings only
				err = a.PrintResult(string(b))
			} else {
				err = a.PrintResult(fmt.Sprintf("hub      %s\ngateway  %s\nledger   %s", address.Redact(n.HubURL()), server.URL(), ledger))
			}
			if err != nil {
				return errors.Join(err, server.Close(), leave())
			}

			err = errors.Join(server.Serve(ctx), leave())
			if err != nil {
				return command.Errorf(command.Failed, "%w", err)
			}
			return nil
		},
	}

	f := c.Flags()
	f.StringVar(&listen, "listen", "127.0.0.1:4222", "`address` where nodes join, or the nats:// URLs of a running NATS; a non-loopback address requires a token or --rights")
	f.StringVar(&http, "http", gateway.DefaultAddr, "`address` of the gateway; a non-loopback address requires a token or --rights")
	f.StringSliceVar(&origins, "origin", nil, usageOfSetting("origins", "origins"))
	f.IntVar(&maxLevel, "max-level", 0, "highest feature `level` that the cluster may reach, so that hubs can be downgraded after an upgrade (default the highest that this release supports)")
	command.AddSettingFlags(f, &s, "cluster", "name", "dir", "route", "peers", "ttl", "rights", "tls_optional", "memory_budget", "program_memory", "retain_bytes")
	return c
}

// portInUseHint returns advice if err says that a port is in use, and "" otherwise. flag is the
// flag that sets the port.
func portInUseHint(err error, flag string) string {
	switch {
	case !strings.Contains(err.Error(), "address already in use"):
		return ""
	case strings.Contains(err.Error(), "router port"): // the NATS term for the port of --route
		return "\nanother program has this port: give another one with --route, and name it in the --peers of all hubs"
	}
	return "\nanother program, maybe another hub, has this port: give another one with " + flag + " HOST:PORT; port 0 is any free one"
}
