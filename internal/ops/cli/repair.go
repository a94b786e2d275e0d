package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/record"
)

// repairRequest is the body of a request for a repair, and holds the flags of its command.
type repairRequest struct {
	filter     runFilter
	noun       string // what is repaired, in the plural
	alsoTakes  string // what a repetition takes beside the rest, as a clause
	isDeletion bool   // a match that is skipped is an error

	IDs    []string `json:"ids,omitempty"`
	All    bool     `json:"all,omitempty"`
	Reason string   `json:"reason,omitempty"`
	How    string   `json:"how,omitempty"`
	Step   string   `json:"step,omitempty"`
	Force  bool     `json:"force,omitempty"`
	DryRun bool     `json:"dry_run,omitempty"`
}

// repairCmd returns a command with the flags that all repairs have. Its arguments are IDs.
func (a *app) repairCmd(use string, action record.RepairAction, r *repairRequest) *cobra.Command {
	c := &cobra.Command{
		Use: use,
		RunE: func(c *cobra.Command, args []string) error {
			r.IDs, r.noun = args, "runs"
			return a.repair(c.Context(), action, r)
		},
	}

	r.filter.addFlags(c)
	f := c.Flags()
	f.BoolVar(&r.All, "all", false, "select every run, instead of IDs or filters")
	f.StringVar(&r.Reason, "reason", "", "`reason` to record in each run's journal; no run is changed twice for the same one")
	f.BoolVar(&r.DryRun, "dry-run", false, "change nothing, and list what would be done")
	return c
}

func (a *app) runsRetryCmd() *cobra.Command {
	var r repairRequest
	c := a.repairCmd("retry [ID...]", record.RepairRetry, &r)
	c.Flags().BoolVar(&r.Force, "force", false, "also retry runs that were cancelled, terminated or forked, continued after their failure, or would repeat a step that may be done")
	return c
}

func (a *app) runsCancelCmd() *cobra.Command {
	return a.repairCmd("cancel [ID...]", record.RepairCancel, &repairRequest{})
}

func (a *app) runsRollbackCmd() *cobra.Command {
	return a.repairCmd("rollback [ID...]", record.RepairRollback, &repairRequest{})
}

func (a *app) runsKeepCmd() *cobra.Command {
	return a.repairCmd("keep [ID...]", record.RepairKeep, &repairRequest{})
}

func (a *app) runsAcknowledgeCmd() *cobra.Command {
	return a.repairCmd("acknowledge [ID...]", record.RepairAcknowledge, &repairRequest{})
}

func (a *app) runsTerminateCmd() *cobra.Command {
	return a.repairCmd("terminate [ID...] --reason WHY", record.RepairTerminate, &repairRequest{})
}

func (a *app) runsDeleteCmd() *cobra.Command {
	c := a.repairCmd("delete [ID...] --reason WHY", record.RepairDelete, &repairRequest{isDeletion: true})
	c.Flags().Lookup("reason").Usage = auditedReasonUsage
	return c
}

const auditedReasonUsage = "`reason` to record in the audit log"

func (a *app) runsResolveCmd() *cobra.Command {
	var r repairRequest
	c := a.repairCmd("resolve retry|skip|done [ID...] --reason WHY", record.RepairResolve, &r)
	c.Flags().StringVar(&r.Step, "step", "", "only the stuck steps of this `name`")

	run := c.RunE
	c.Args, c.ValidArgs = cobra.MinimumNArgs(1), []string{"retry", "skip", "done"}
	c.RunE = func(c *cobra.Command, args []string) error {
		if r.How = args[0]; r.How != "retry" && r.How != "skip" && r.How != "done" {
			return command.Errorf(command.Usage, "%s is neither retry, skip nor done", r.How)
		}
		return run(c, args[1:])
	}
	return c
}

// check returns an error unless the flags say which runs are meant, and why.
func (r *repairRequest) check(action record.RepairAction) error {
	byIDs, byFilter := len(r.IDs) > 0, r.filter.query().Encode() != ""
	switch {
	case !byIDs && !byFilter && !r.All:
		return command.Errorf(command.Usage, "no runs are selected: give IDs, or --label, --event, --state, --since or --until, or --all")
	case byIDs && byFilter, r.All && (byIDs || byFilter):
		return command.Errorf(command.Usage, "give only one of IDs, filters and --all")
	case r.Reason != "" || r.DryRun:
	case action == record.RepairTerminate:
		return command.Errorf(command.Usage, "terminate needs a --reason: what the run did stays done, and its record says why")
	case action == record.RepairDelete:
		return reasonError("delete")
	case !byIDs || action == record.RepairResolve:
		return command.Errorf(command.Usage, "%s needs a --reason for each run's journal; --dry-run shows first what would be done", action)
	}
	return nil
}

func reasonError(verb string) error {
	return command.Errorf(command.Usage, "%s needs a --reason for the audit log; --dry-run shows first what would be done", verb)
}

// repairEvent is an event in the stream of a repair. The last has no Run.
type repairEvent struct {
	record.RepairSummary

	Run   *record.Repaired `json:"run,omitempty"`
	Error string           `json:"error,omitempty"`
}

// repair applies an action to the selected runs, and prints its progress.
func (a *app) repair(ctx context.Context, action record.RepairAction, r *repairRequest) error {
	if err := r.check(action); err != nil {
		return err
	}

	// The routes for one run wait for the effect on a parked one.
	switch one := len(r.IDs) == 1 && !r.DryRun; {
	case one && action == record.RepairCancel && r.Reason == "":
		return a.sendRunOperation(ctx, runPath(r.IDs[0])+"/cancel", struct{}{}, r.IDs[0])
	case one && action == record.RepairTerminate:
		return a.sendRunOperation(ctx, runPath(r.IDs[0])+"/terminate", map[string]string{"reason": r.Reason}, r.IDs[0])
	}

	return a.streamRepair(ctx, "/v1/repairs/"+string(action)+"?"+r.filter.query().Encode(), r)
}

// streamRepair sends a repair of runs, of tasks or of a queue, and prints its progress.
func (a *app) streamRepair(ctx context.Context, path string, r *repairRequest) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}
	body, _ := json.Marshal(r) // strings and booleans
	events := cl.streamOf(ctx, "POST", path, body)

	advice := "repeat the same command to continue with the other " + r.noun + r.alsoTakes
	var last repairEvent
	reported := time.Now()
	for e, err := range decodeEvents[repairEvent](cl, events, "run", "end") {
		if err != nil && last.Matched == 0 {
			return explainInterrupt(err, advice)
		} else if err != nil {
			break
		}

		last = e
		if err := a.printRepairEvent(&e, r.DryRun); err != nil {
			return err
		}
		if e.Warning != "" {
			a.PrintNote("warning: %s", show.OneLine(e.Warning))
		}
		if e.Run == nil {
			return r.exitOf(&e, advice)
		}
		if time.Since(reported) >= time.Second {
			reported = time.Now()
			a.PrintNote("%d of %d %s", e.Done+e.Skipped+e.Failed, e.Matched, r.noun)
		}
	}
	return command.Errorf(command.Unknown, "interrupted after %d of %d %s: %s", last.Done+last.Skipped+last.Failed, last.Matched, r.noun, advice)
}

// printRepairEvent prints the summary, or a run. A run that was repaired is worth a line only in a dry run.
func (a *app) printRepairEvent(e *repairEvent, dryRun bool) error {
	switch run := e.Run; {
	case a.JSON:
		b, _ := json.Marshal(e) // strings and numbers
		return a.PrintResult(string(b))
	case run == nil && dryRun:
		return a.PrintResult(fmt.Sprintf("dry run: %d match, %d would be done, %d skipped, %d failed", e.Matched, e.Done, e.Skipped, e.Failed))
	case run == nil:
		return a.PrintResult(fmt.Sprintf("%d match: %d done, %d skipped, %d failed", e.Matched, e.Done, e.Skipped, e.Failed))
	case run.Result != record.RepairDone:
		return a.PrintResult(fmt.Sprintf("%-8s %s: %s", run.Result, run.ID, show.OneLine(run.Why)))
	case dryRun && run.State == "":
		return a.PrintResult(fmt.Sprintf("%-8s %s: its retention has expired", "would do", run.ID))
	case dryRun && run.Why != "":
		return a.PrintResult(fmt.Sprintf("%-8s %s: it is %s; %s", "would do", run.ID, run.State, show.OneLine(run.Why)))
	case dryRun:
		return a.PrintResult(fmt.Sprintf("%-8s %s: it is %s", "would do", run.ID, run.State))
	}
	return nil
}

// exitOf returns the command's error for the last event. A filter may well match runs to which the action does
// not apply, but a run that the user has named should get it.
func (r *repairRequest) exitOf(end *repairEvent, advice string) error {
	switch {
	case end.Error != "":
		return command.Errorf(command.Failed, "%s\n%s", end.Error, advice)
	case len(r.IDs) > 0 && end.Skipped > 0:
		return command.Errorf(command.NeverRan, "%d of the %d %s were skipped", end.Skipped, end.Matched, r.noun)
	case end.Matched == 0 && !r.All:
		return command.Errorf(command.NeverRan, "no %s match: check the spelling of the filters", r.noun)
	case r.isDeletion && end.Skipped > 0 && !r.DryRun:
		return command.Errorf(command.Failed, "%d of the %d %s were skipped, and still have their data", end.Skipped, end.Matched, r.noun)
	}
	return nil
}
