package cli

import (
	"context"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/record"
)

// debounceFlags are the flags of "raise" that make a distgear.Debounce.
type debounceFlags distgear.Debounce

func (d *debounceFlags) add(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&d.Key, "debounce", "", "join the run with this `KEY` that has not begun, and replace its input")
	f.Var((*durationFlag)(&d.Quiet), "quiet-for", "with --debounce: `time` without a further raise after which the run begins")
	f.Var((*durationFlag)(&d.Longest), "longest", "with --debounce: `time` after which the run begins at the latest")
}

// check returns an error if the flags are incomplete. An empty key is often a variable that is not set.
func (d *debounceFlags) check(c *cobra.Command) error {
	f := c.Flags()
	if (f.Changed("debounce") || f.Changed("quiet-for") || f.Changed("longest")) && (d.Key == "" || d.Quiet <= 0) {
		return command.Errorf(command.Usage, "a debounced raise needs a key in --debounce, and a positive time in --quiet-for")
	}
	return nil
}

func (d *debounceFlags) setParams(q url.Values) {
	if d.Key != "" {
		q.Set("debounce", d.Key)
		q.Set("quiet", d.Quiet.String())
		q.Set("longest", d.Longest.String())
	}
}

// joinedRun returns the ID of the run that an accepted raise has joined. If that cannot be learned, it returns the
// raise's own ID, by which the run is found too.
func joinedRun(ctx context.Context, cl *client, raise string) string {
	var rec record.Run
	if err := cl.call(ctx, "GET", "/v1/runs/"+url.PathEscape(raise), nil, &rec); err != nil {
		return raise
	}
	return string(rec.ID)
}
