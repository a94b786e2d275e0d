package cli

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/base/moments"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/s3store"
)

// requireFlag refuses flags that mean nothing without another one.
func requireFlag(c *cobra.Command, isSet bool, required string, flags ...string) error {
	for _, name := range flags {
		if !isSet && c.Flags().Changed(name) {
			return command.Errorf(command.Usage, "--%s needs --%s", name, required)
		}
	}
	return nil
}

// openBackupStore returns the store at a URL with its name, or nil for a directory.
func openBackupStore(dest string) (_ hub.BackupStore, name string, _ error) {
	if !s3store.IsURL(dest) {
		return nil, dest, nil
	}
	store, err := s3store.New(dest)
	if err != nil {
		return nil, "", command.Errorf(command.Usage, "%w", err)
	}
	return store, store.String(), nil
}

// followFlags are the flags of backup --follow.
type followFlags struct{ retain, interval string }

func (f *followFlags) addTo(c *cobra.Command) {
	c.Flags().StringVar(&f.retain, "retain", "7d", "with --follow: how far back a restore is possible, as a `duration`")
	c.Flags().StringVar(&f.interval, "interval", "500ms", "with --follow: `duration` between two writes to DEST, at most 30s")
}

func parsePositiveDuration(flag, text string) (time.Duration, error) {
	d, err := moments.ParseAge(text)
	if err != nil {
		return 0, command.Errorf(command.Usage, "--%s: %w", flag, err)
	}
	if d <= 0 {
		return 0, command.Errorf(command.Usage, "--%s must be positive", flag)
	}
	return d, nil
}

func (a *app) followBackup(ctx context.Context, dest string, source hub.BackupConfig, flags *followFlags) (err error) {
	cfg := hub.FollowConfig{BackupConfig: source}
	cfg.Logger = slog.New(slog.NewTextHandler(a.Errs, nil))
	if cfg.Retain, err = parsePositiveDuration("retain", flags.retain); err != nil {
		return err
	}
	if cfg.Interval, err = parsePositiveDuration("interval", flags.interval); err != nil {
		return err
	}
	if cfg.Store, dest, err = openBackupStore(dest); err != nil {
		return err
	}

	isFirst := true
	cfg.Stored = func(through time.Time) {
		if isFirst {
			isFirst = false
			cfg.Logger.Info("the backup can be restored", "through", formatMoment(through), "retain", cfg.Retain)
		}
	}
	if err := hub.FollowBackup(ctx, dest, cfg); err != nil {
		return command.Errorf(command.NeverRan, "%w", err)
	}
	return nil
}

// momentFlags select a moment of a continuous backup.
type momentFlags struct {
	at, history string
	before      uint64
}

func (f *momentFlags) addTo(c *cobra.Command) {
	c.Flags().StringVar(&f.at, "at", "", "`time` to restore from a continuous backup, such as 14:30, 20m or 2027-01-31T14:30:00Z (default the latest)")
	c.Flags().Uint64Var(&f.before, "before", 0, "restore a continuous backup to just before the record with this `number`")
	c.Flags().StringVar(&f.history, "history", "", "`ID` of the history to restore, if a continuous backup has several for that time")
	c.MarkFlagsMutuallyExclusive("at", "before")
}

// restoreConfig returns the name of a backup, and the part of the configuration that selects what to restore.
func (f *momentFlags) restoreConfig(c *cobra.Command, from string) (name string, cfg hub.RestoreConfig, err error) {
	cfg.Before, cfg.History = f.before, strings.TrimSpace(f.history)

	// An empty value, as from a variable that is not set, must not restore the last moment.
	if c.Flags().Changed("before") && f.before == 0 {
		return "", cfg, command.Errorf(command.Usage, "--before: records are numbered from 1")
	}
	if c.Flags().Changed("at") {
		if cfg.At, err = moments.Parse(f.at, time.Now()); err == nil && cfg.At.Unix() <= 0 {
			err = fmt.Errorf("%q is before any backup", f.at)
		}
		if err != nil {
			return "", cfg, command.Errorf(command.Usage, "--at: %w", err)
		}
	}

	cfg.Store, name, err = openBackupStore(from)
	return name, cfg, err
}

func formatMoment(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

func describeSpans(spans []hub.BackupSpan) string {
	var b strings.Builder
	for _, s := range spans {
		fmt.Fprintf(&b, "\nhistory %s: from %s to %s", s.History, formatMoment(s.From), formatMoment(s.To))
	}
	return b.String()
}

// noteOpenWork says which moment was restored, what may run again, and how to let it run.
func (a *app) noteOpenWork(info hub.BackupInfo) {
	if info.Moment == nil {
		return
	}

	a.PrintNote("restored the cluster %s as it was at %s, up to record %d", info.Cluster, formatMoment(info.Made), info.LastRecord)
	a.PrintNote("work is paused; for the following, anything that was done after that time may be repeated:")
	for _, w := range info.Moment.Work {
		what := fmt.Sprintf("tasks of %q", w.Executor)
		if w.Executor == durableEvents {
			what = "runs of durable events"
		}
		switch w.Paused {
		case hub.RestoredReason:
		case "":
			what += " (NOT paused: a quarantine has frozen it, and its work starts when you lift that)"
		default:
			what += " (already paused, and left paused)"
		}
		a.PrintNote("  %s: %d running, %d waiting, %d schedules", what, w.Running, w.Waiting, w.Schedules)
	}
	a.PrintNote("start the hubs, review the work with `distgear runs list` and `distgear tasks EXECUTOR`, and then run: distgear executors resume --restored")
}

// oldNodesWait is how long resumeRestored waits for silent nodes.
const oldNodesWait = 2 * time.Minute

// resumeRestored resumes the executors that a restore has paused. The nodes of the restored moment are members until
// their TTL ends, and executors cannot be listed while a member is silent.
func (a *app) resumeRestored(ctx context.Context) error {
	note := sync.OnceFunc(func() { a.PrintNote("waiting until the nodes from before the restore count as lost") })
	for end := time.Now().Add(oldNodesWait); ; {
		// The gateway's problem has no type of its own for this.
		err := a.resumeRestoredOnce(ctx)
		if err == nil || !strings.Contains(err.Error(), "not all nodes have answered") || time.Now().After(end) {
			return err
		}

		note()
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(250 * time.Millisecond):
		}
	}
}

func (a *app) resumeRestoredOnce(ctx context.Context) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}
	var list listResponse
	if err := cl.call(ctx, "GET", "/v1/executors?limit=10000", nil, &list); err != nil {
		return err
	}

	resumed := 0
	for i := range list.Executors {
		if x := &list.Executors[i]; x.Paused == hub.RestoredReason {
			if err := a.sendOperation(ctx, "POST", executorPath(x.Name)+"/resume", nil, "resumed %s", x.Name); err != nil {
				return err
			}
			resumed++
		}
	}

	if list.More {
		return command.Errorf(command.Failed, "there are more executors than one list holds: find the others with `distgear executors PREFIX`, and resume them by name")
	}
	if resumed == 0 {
		a.PrintNote("no executor is paused by a restore")
	}
	return nil
}
