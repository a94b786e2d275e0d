package cli

import (
	"encoding/json"
	"log/slog"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ops/cli/command"
)

// restoreCmd returns the command "restore". It needs no hub.
func (a *app) restoreCmd() *cobra.Command {
	var hubs []string
	var clusterName string
	var oneOfThree bool
	var moment momentFlags
	c := &cobra.Command{
		Use: "restore FROM DIR", Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if c.Flags().Changed("hubs") && len(hubs) == 0 {
				return command.Errorf(command.Usage, "--hubs is empty: give it three names, or leave it out for a single hub")
			}

			from, cfg, err := moment.restoreConfig(c, args[0])
			if err != nil {
				return err
			}
			cfg.Hubs, cfg.Cluster, cfg.OneOfThree = hubs, clusterName, oneOfThree
			cfg.Logger = slog.New(slog.NewTextHandler(a.Errs, &slog.HandlerOptions{Level: slog.LevelError}))

			info, err := hub.Restore(c.Context(), from, args[1], cfg)
			if err != nil {
				return command.Errorf(command.NeverRan, "%w", err)
			}
			a.noteUnlisted(info)
			a.noteOpenWork(info)

			dirs := []string{args[1]}
			if len(hubs) > 0 {
				dirs = nil
				for _, name := range hubs {
					dirs = append(dirs, filepath.Join(args[1], strings.TrimSpace(name)))
				}
			}

			if a.JSON {
				b, _ := json.Marshal(struct { // plain data cannot fail
					hub.BackupInfo
					Dirs []string `json:"dirs"`
				}{info, dirs})
				return a.PrintResult(string(b))
			}
			return a.PrintResult(strings.Join(dirs, "\n"))
		},
	}

	c.Flags().StringSliceVar(&hubs, "hubs", nil, "comma-separated `names` of three hubs, as they will be given with --name (default a single hub)")
	c.Flags().StringVar(&clusterName, "cluster", "", "`name` of the cluster, if FROM has several")
	c.Flags().BoolVar(&oneOfThree, "one-of-three", false, "accept the directory of a hub of three as FROM, although it may lack the last changes of the others")
	moment.addTo(c)
	return c
}
