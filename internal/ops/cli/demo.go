package cli

import (
	"context"
	"errors"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/demo"
)

func (a *app) demoCmd() *cobra.Command {
	var plain, durable bool
	c := &cobra.Command{
		Use:  "demo",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			o := demo.Options{Out: a.Out, Mode: demo.Plain, Durable: durable}
			switch {
			case a.JSON:
				o.Mode = demo.JSON
			case !plain && command.IsTerminal(a.Out) && !command.IsDumbTerminal(): // live mode moves the cursor
				o.Mode, o.Ink = demo.Live, a.Ink()
				if command.IsTerminal(a.In) {
					o.In = a.In
				}
			}

			ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGHUP) // sent when the terminal closes
			defer stop()
			err := demo.Run(ctx, o)
			if errors.Is(err, context.Canceled) {
				return command.Errorf(command.Failed, "interrupted")
			}
			if err != nil {
				return command.Errorf(command.Failed, "%w", err)
			}
			return nil
		},
	}

	c.Flags().BoolVar(&durable, "durable", false, "kill the process that owns a durable event")
	c.Flags().BoolVar(&plain, "plain", false, "write a line per change, as without a terminal")
	return c
}

func (a *app) demoWorkerCmd() *cobra.Command {
	var name, hub, root string
	c := &cobra.Command{
		Use: "demo-worker", Hidden: true, Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := demo.Worker(c.Context(), cluster.NodeName(name), hub, root, a.In, a.Out); err != nil {
				return command.Errorf(command.Failed, "%w", err)
			}
			return nil
		},
	}

	f := c.Flags()
	f.StringVar(&name, "name", "", "the node's name")
	f.StringVar(&hub, "hub", "", "the hub's URL")
	f.StringVar(&root, "root", "", "the demo's directory")
	return c
}
