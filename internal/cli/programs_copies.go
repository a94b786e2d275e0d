package cli

// This file runs a program with roots as copies.

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/roots"
)

// copiesAreLocal is why a program with roots can use no hub. It would run there with a home, and share nothing.
const copiesAreLocal = distgear.ConfigFile + " names roots, and copies run only on one machine, with `distgear run -copies N` and no hub"

func (p *programCall) hasRoots() bool { return len(p.settings.Copies.Roots) > 0 }

func (a *app) runCopies(c *cobra.Command, builder *build.Builder, p *programCall, targets []string, options launch.Options) (err error) {
	switch {
	case !p.hasRoots():
		return usageErrorf(c, "-copies needs to know what they share: add a line such as `roots: main.main.srv` to %s", distgear.ConfigFile)
	case p.copies < 1 || p.copies > maxProcesses:
		return usageErrorf(c, "-copies is %d: want 1 to %d", p.copies, maxProcesses)
	case p.settings.Hub != "":
		return usageErrorf(c, "%s", copiesAreLocal)
	}
	for _, name := range []string{
		"processes", "hosts", "allow-missing", "host-dir", "cluster", "name", "role", "members", "workers", "durable",
		"explain", "race", "home", "spread", "paged", "local",
	} {
		if c.Flags().Changed(name) {
			return usageErrorf(c, "-%s is not for copies: %s", name, copiesAreLocal)
		}
	}

	s := p.settings.Copies
	options.Binary, err = builder.ExecutableOfCopies(c.Context(), targets, roots.Names{Roots: s.Roots, Fields: slices.Concat(s.Own, s.Shared), Join: s.Join})
	if err != nil {
		return err
	}

	options.Processes = p.copies
	return a.launchWith(c.Context(), options, func(ctx context.Context, o launch.Options) (int, error) {
		return launch.RunCopies(ctx, o, launch.Sharing(s))
	})
}
