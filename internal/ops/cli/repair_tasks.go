package cli

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/record"
)

// taskRepairCmd returns the command that retries, cancels or deletes tasks.
func (a *app) taskRepairCmd(action record.RepairAction) *cobra.Command {
	r := repairRequest{noun: "tasks", isDeletion: action == record.RepairDelete}
	if action == record.RepairRetry {
		r.alsoTakes = ", and with those that have failed again since"
	}

	filter := pflag.NewFlagSet("filter", pflag.ContinueOnError)
	filter.Var(new(onceFlag), "state", "only tasks in this `state`: "+strings.Join(executor.TaskStates(), ", "))
	filter.Var(new(onceFlag), "action", "only tasks of this `action`")
	filter.Var(new(onceFlag), "key", "only tasks with this `key`")
	filter.Var(new(onceFlag), "prefix", "only tasks whose IDs begin with this `text`")
	filter.Var(new(momentFlag), "since", "only tasks submitted at this `time` or later: 2h, 3d, yesterday, 14:30, 2027-01-31 14:30")
	filter.Var(new(momentFlag), "until", "only tasks submitted before this `time`; a date means its beginning")

	c := &cobra.Command{
		Use: string(action) + " EXECUTOR [ID...]", Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			q := url.Values{}
			filter.VisitAll(func(f *pflag.Flag) {
				if f.Changed {
					q.Set(f.Name, f.Value.String())
				}
			})
			r.IDs = args[1:]
			if err := r.checkTasks(action, q); err != nil {
				return err
			}

			if len(r.IDs) == 1 && !r.DryRun && r.Reason == "" {
				return a.sendOperation(c.Context(), "POST", taskPath(args)+"/"+string(action), nil, "requested: `distgear tasks show %s %s` shows the outcome", args[0], args[1])
			}
			return a.streamRepair(c.Context(), executorPath(args[0])+"/repairs/"+string(action)+"?"+q.Encode(), &r)
		},
	}

	f := c.Flags()
	f.AddFlagSet(filter)
	f.BoolVar(&r.All, "all", false, "select every task of the executor, instead of IDs or filters")
	f.StringVar(&r.Reason, "reason", "", auditedReasonUsage)
	f.BoolVar(&r.DryRun, "dry-run", false, "change nothing, and list what would be done")
	return c
}

// checkTasks returns an error unless the flags say which tasks are meant, and why.
func (r *repairRequest) checkTasks(action record.RepairAction, filter url.Values) error {
	byIDs, byFilter := len(r.IDs) > 0, len(filter) > 0
	switch state := filter.Get("state"); {
	case !byIDs && !byFilter && !r.All:
		return command.Errorf(command.Usage, "no tasks are selected: give IDs, or --state, --action, --key, --prefix, --since or --until, or --all")
	case byIDs && byFilter, r.All && (byIDs || byFilter):
		return command.Errorf(command.Usage, "give only one of IDs, filters and --all")
	case state != "" && !slices.Contains(executor.TaskStates(), state):
		return command.Errorf(command.Usage, "%s is not a task state: want one of %s", state, strings.Join(executor.TaskStates(), ", "))
	case r.Reason == "" && !r.DryRun && (!byIDs || r.isDeletion):
		return reasonError(string(action))
	}
	return nil
}

// onceFlag is a flag that selects by one text. An empty or a second value would silently select something else than
// the user means, so both are errors.
type onceFlag string

// Set implements pflag.Value.
func (f *onceFlag) Set(text string) error {
	switch {
	case text == "":
		return errors.New("it is empty")
	case *f != "":
		return errors.New("it can be given only once")
	}
	*f = onceFlag(text)
	return nil
}

// String implements pflag.Value.
func (f *onceFlag) String() string { return string(*f) }

// Type implements pflag.Value.
func (f *onceFlag) Type() string { return "string" }

func (a *app) queuesPurgeCmd() *cobra.Command {
	r := repairRequest{noun: "items", alsoTakes: ", and with those that were added since"}
	c := &cobra.Command{
		Use: "purge NAME --reason WHY", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if r.Reason == "" && !r.DryRun {
				return reasonError("purge")
			}
			return a.streamRepair(c.Context(), "/v1/queues/"+url.PathEscape(args[0])+"/purge", &r)
		},
	}

	c.Flags().StringVar(&r.Reason, "reason", "", auditedReasonUsage)
	c.Flags().BoolVar(&r.DryRun, "dry-run", false, "change nothing, and count the items")
	return c
}
