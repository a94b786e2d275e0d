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
	"github.com/distgear/distgear/internal/base/bytesize"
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
	var listen, http, clusterName, name, dir, route, peers, rights string
	var tlsOptional bool
	var origins []string
	var ttl time.Duration
	var memoryBudget, mapMemory, programMemory, retainBytes int64
	var maxLevel int
	c := &cobra.Command{
		Use:  "hub",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			log := slog.New(slog.NewTextHandler(a.Errs, nil))
			ctx, token := c.Context(), a.resolveToken()
			resolved := a.resolveSettings()
			rights = cmp.Or(rights, resolved.Rights)
			if 0 < programMemory && programMemory < 1<<20 {
				a.PrintNote("--program-memory is only %d bytes, so programs will work from disk; a size takes a unit, as in 4GiB", programMemory)
			}
			if 0 < retainBytes && retainBytes < 1<<20 {
				a.PrintNote("--retain-size is only %d bytes, so the hub will soon refuse durable runs and tasks; a size takes a unit, as in 20GiB", retainBytes)
			}
			if peers != "" {
				a.PrintNote("waiting until two of the hubs %s are there", peers)
			}

			n, err := distgear.Join(ctx, distgear.Config{
				Name: cluster.NodeName(name), Cluster: clusterName, Serve: listen, Route: route, Peers: peers, Dir: dir, Token: token, TTL: ttl, Logger: log,
				MemoryBudget: memoryBudget, MapMemory: mapMemory, ProgramMemory: programMemory, RetainBytes: retainBytes,
				TLS: resolved.TLS, TLSOptional: tlsOptional, Rights: rights, MaxLevel: maxLevel,
			})
			if err != nil {
				return command.Errorf(command.NeverRan, "the hub does not start: %w%s", err, portInUseHint(err, "--listen"))
			}
			leave := func() error {
				lctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
				defer cancel()
				return n.Leave(lctx)
			}

			s, err := gateway.Listen(n, http, gateway.Config{Token: token, TLS: resolved.TLS, Rights: rights, Logger: log, Origins: allowedOrigins(origins), Grace: requestGrace})
			if err != nil {
				return command.Errorf(command.NeverRan, "the gateway does not start: %w%s", errors.Join(err, leave()), portInUseHint(err, "--http"))
			}

			ledger := "not known yet: see distgear doctor"
			if h, err := shared.Doctor(ctx, n); err == nil && h.Hub.Name != "" {
				if own := string(n.Name()); h.Hub.Name != own { // Doctor describes the ledger's writer, which is another hub
					h.Hub.Name, h.Ledger.Dir = own, cmp.Or(dir, os.Getenv("DISTGEAR_DIR"), "a directory of its own")
				}
				ledger = describeStorage(&h)
			}

			if a.JSON {
				b, _ := json.Marshal(map[string]string{"hub": address.Redact(n.HubURL()), "gateway": s.URL(), "node": string(n.Name()), "ledger": ledger}) // strings only
				err = a.PrintResult(string(b))
			} else {
				err = a.PrintResult(fmt.Sprintf("hub      %s\ngateway  %s\nledger   %s", address.Redact(n.HubURL()), s.URL(), ledger))
			}
			if err != nil {
				return errors.Join(err, s.Close(), leave())
			}

			err = errors.Join(s.Serve(ctx), leave())
			if err != nil {
				return command.Errorf(command.Failed, "%w", err)
			}
			return nil
		},
	}

	f := c.Flags()
	f.StringVar(&listen, "listen", "127.0.0.1:4222", "`address` where nodes join, or the nats:// URLs of a running NATS; beyond loopback a token or --rights is required")
	f.StringVar(&http, "http", gateway.DefaultAddr, "`address` of the gateway; beyond loopback a token or --rights is required")
	f.StringSliceVar(&origins, "origin", nil, "`origins` of web pages that may use the gateway, such as https://ops.example; * allows any, and requires a token (default $DISTGEAR_ORIGINS)")
	f.StringVar(&clusterName, "cluster", "", "`name` of the cluster (default $DISTGEAR_CLUSTER or \"default\")")
	f.StringVar(&name, "name", "", "`name` of the hub's node (default $DISTGEAR_NAME, or derived from the host name)")
	f.StringVar(&dir, "dir", "", "`directory` of shared data; changes are on disk before they are acknowledged (default $DISTGEAR_DIR, or in memory)")
	f.Func("memory-budget", "`size` of the maps, queues and waiting runs and tasks that stay in memory; the rest is in --dir (default $DISTGEAR_MEMORY_BUDGET, or a sixteenth of the memory)", func(text string) (err error) {
		memoryBudget, err = bytesize.Parse(text)
		return err
	})
	f.Func("map-memory", "the earlier name of --memory-budget, which also takes a `size`", func(text string) (err error) {
		mapMemory, err = bytesize.Parse(text)
		return err
	})
	f.Func("program-memory", "`size` of the shared memory of woven programs that stays in memory; the rest is on disk (default $DISTGEAR_PROGRAM_MEMORY, or a quarter of the memory)", func(text string) (err error) {
		programMemory, err = bytesize.Parse(text)
		return err
	})
	f.Func("retain-size", "`size` that ended durable runs and tasks may take; beyond it new ones are refused (default $DISTGEAR_RETAIN_BYTES, or a third of the free disk; without --dir, a sixteenth of the memory)", func(text string) (err error) {
		retainBytes, err = bytesize.Parse(text)
		return err
	})
	f.StringVar(&route, "route", "", "`address` where the other hubs connect; required with --peers (default $DISTGEAR_ROUTE)")
	f.StringVar(&peers, "peers", "", "`routes` of all three hubs, comma separated (default $DISTGEAR_PEERS)")
	f.StringVar(&rights, "rights", "", "`file` that says who may join and use the gateway; changes apply without a restart (default $DISTGEAR_RIGHTS)")
	f.IntVar(&maxLevel, "max-level", 0, "highest feature `level` that the cluster may reach, so that hubs of an earlier release can return after an upgrade (default: the highest that this release knows)")
	f.BoolVar(&tlsOptional, "tls-optional", false, "with --tls, also accept nodes without TLS while a running cluster changes over (default $DISTGEAR_TLS_OPTIONAL)")
	f.Var((*durationFlag)(&ttl), "ttl", "`time` without a heartbeat after which a node counts as lost (default $DISTGEAR_TTL or 3s)")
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
