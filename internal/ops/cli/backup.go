package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/hub/dirsocket"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/ops/cli/command"
)

// backupCmd returns the command "backup". It connects to the hub itself, not to a gateway.
func (a *app) backupCmd() *cobra.Command {
	var verify, follow bool
	var moment momentFlags
	var following followFlags
	var s settings.Settings
	c := &cobra.Command{
		Use: "backup DEST", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := cmp.Or(requireFlag(c, verify, "verify", "at", "before", "history"), requireFlag(c, follow, "follow", "retain", "interval")); err != nil {
				return err
			}
			if verify {
				return a.verifyBackup(c, args[0], &moment)
			}
			if c.Flags().Changed("gateway") {
				return command.Errorf(command.Usage, "backup reads from the hub, not from a gateway: give --hub the address that nodes join")
			}

			if a.dir != "" && s.Hub != "" {
				return command.Errorf(command.Usage, "give either --dir or --hub")
			}

			s.Token, s.TLS = a.Token, a.TLS
			if err := s.Fill(distgear.ConfigFile); err != nil {
				return command.Errorf(command.NeverRan, "%w", err)
			}
			if s.Hub == "" && s.Serve != "" && a.dir == "" {
				return command.Errorf(command.Usage, "the settings host a hub instead of joining one: give --hub the address that nodes join")
			}

			ctx := c.Context()
			program, err := a.findProgram(ctx, s.Hub)
			if err != nil {
				return err
			}
			if program != nil {
				ctx = broker.WithNetwork(ctx, program)
				s = settings.Settings{Hub: dirsocket.Address, Cluster: program.Cluster()}
			}

			cfg := hub.BackupConfig{
				URLs:        cmp.Or(s.Hub, "nats://127.0.0.1:4222"),
				Cluster:     s.Cluster,
				Token:       s.Token,
				Credentials: s.Credentials,
				TLS:         s.TLS,
				Logger:      slog.New(slog.NewTextHandler(a.Errs, &slog.HandlerOptions{Level: slog.LevelWarn})),
			}
			if follow {
				return a.followBackup(ctx, args[0], cfg, &following)
			}
			if err := hub.Backup(ctx, args[0], cfg); err != nil {
				return command.Errorf(command.NeverRan, "%w", err)
			}

			if a.JSON {
				b, _ := json.Marshal(map[string]string{"dir": args[0]}) // strings cannot fail
				return a.PrintResult(string(b))
			}
			return a.PrintResult(args[0])
		},
	}

	command.AddSettingFlag(c.Flags(), &s, "hub", "addresses of the hubs to back up", "nats://127.0.0.1:4222")
	command.AddSettingFlags(c.Flags(), &s, "cluster")
	c.Flags().BoolVar(&verify, "verify", false, "verify the backup in DEST instead of making one")
	c.Flags().BoolVar(&follow, "follow", false, "keep a continuous backup in DEST, until interrupted")
	following.addTo(c)
	moment.addTo(c)
	c.MarkFlagsMutuallyExclusive("verify", "follow")
	c.MarkFlagsMutuallyExclusive("verify", "hub")
	c.MarkFlagsMutuallyExclusive("verify", "cluster")
	return c
}

func (a *app) verifyBackup(c *cobra.Command, from string, moment *momentFlags) error {
	from, cfg, err := moment.restoreConfig(c, from)
	if err != nil {
		return err
	}
	info, err := hub.VerifyRestore(c.Context(), from, cfg)
	if err != nil {
		return command.Errorf(command.Failed, "%w", err)
	}
	a.noteUnlisted(info)

	if a.JSON {
		b, _ := json.Marshal(info) // plain data cannot fail
		return a.PrintResult(string(b))
	}
	text := fmt.Sprintf("cluster %s, up to record %d", info.Cluster, info.LastRecord)
	if info.Moment != nil {
		return a.PrintResult("whole: " + text + ", at " + formatMoment(info.Made) + describeSpans(info.Moment.Spans))
	}
	if !info.Made.IsZero() {
		text += ", made " + info.Made.Format(time.RFC3339)
	}
	if info.Complete {
		return a.PrintResult("whole: " + text)
	}
	return a.PrintResult("readable: " + text)
}

// noteUnlisted says what could not be verified.
func (a *app) noteUnlisted(info hub.BackupInfo) {
	if !info.Complete {
		a.PrintNote("it has no file list, because an earlier release wrote it or its hub was killed: it can be read up to record %d, but later records may be missing", info.LastRecord)
	}
}
