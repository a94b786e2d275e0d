package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/internal/program/progress"
)

func programPath(name string) string { return "/v1/programs/" + url.PathEscape(name) }

func (a *app) programRunsCmd() *cobra.Command {
	c := a.listCmd("programs", func(f *listResponse) [][]string {
		rows := [][]string{{"NAME", "STATE", "SINCE", "PROCESSES", "HOSTS", "CPU", "MEMORY"}}
		for i := range f.Programs {
			rows = append(rows, programRunRow(&f.Programs[i]))
		}
		return appendTables(rows, workerRows(f.Workers))
	})
	c.AddCommand(a.programsShowCmd(), a.programsStopCmd())
	return c
}

func (a *app) programsShowCmd() *cobra.Command {
	var watch bool
	c := &cobra.Command{
		Use: "show NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}
			if watch {
				return a.watchList(c.Context(), cl, programPath(args[0]), "program", a.printProgramRun)
			}

			var raw json.RawMessage
			if err := cl.call(c.Context(), "GET", programPath(args[0]), nil, &raw); err != nil {
				return err
			}
			return a.printProgramRun(raw)
		},
	}

	c.Flags().BoolVarP(&watch, "watch", "w", false, "show the program run again whenever it changes")
	return c
}

func (a *app) programsStopCmd() *cobra.Command {
	var body struct {
		Reason string `json:"reason,omitempty"`
	}
	c := &cobra.Command{
		Use: "stop NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			var raw json.RawMessage
			if err := cl.call(c.Context(), "POST", programPath(args[0])+"/stop", body, &raw); err != nil {
				return err
			}
			return a.printStop(raw, args[0])
		},
	}

	c.Flags().StringVar(&body.Reason, "reason", "", "`reason` to print in the home process and record in the timeline")
	return c
}

// printStop prints the answer to a stop, and returns an error unless the run has ended.
func (a *app) printStop(raw json.RawMessage, name string) error {
	var run status.Run
	if err := a.decode(raw, &run); err != nil {
		return err
	}
	if a.JSON {
		if err := a.PrintResult(string(raw)); err != nil {
			return err
		}
	}

	if run.State != status.Ended {
		return command.Errorf(command.Unknown, "no process has followed the order to stop yet; the hub repeats it, and `distgear programs show %s` shows the result", show.ShellQuote(name))
	}
	if !a.JSON {
		a.PrintNote("%s has ended", show.OneLine(name))
	}
	return nil
}

func (a *app) printProgramRun(raw json.RawMessage) error {
	if a.JSON {
		return a.PrintResult(string(raw))
	}

	var run status.Run
	if err := a.decode(raw, &run); err != nil {
		return err
	}
	return a.PrintTable(appendTables(runHeadRows(&run), poolRows(&run), processRows(&run), statementRows(&run), movedLockRows(&run), timelineRows(&run)))
}

// appendTables appends the tables that have more than a heading, each behind an empty row.
func appendTables(rows [][]string, tables ...[][]string) [][]string {
	for _, table := range tables {
		if len(table) > 1 {
			rows = append(append(rows, nil), table...)
		}
	}
	return rows
}

func programRunRow(run *status.Run) []string {
	var total status.Process
	var hosts []string
	count := 0
	for _, p := range run.Processes {
		if p.State != status.Alive && run.State != status.Ended {
			continue
		}
		count, total.CPU, total.Memory = count+1, total.CPU+p.CPU, total.Memory+p.Memory
		if p.Host != "" && !slices.Contains(hosts, p.Host) {
			hosts = append(hosts, p.Host)
		}
	}

	since := cmp.Or(run.Ended, run.Began)
	row := []string{run.Name, runState(run), formatAge(since), strconv.Itoa(count), cmp.Or(joinFirstFew(hosts, len(hosts)), "-")}
	return append(row, loadCells(&total)...)
}

func runState(run *status.Run) string {
	switch {
	case run.State == status.Waiting:
		return fmt.Sprintf("waiting (%d of %d members)", len(run.Processes)-1, run.AwaitedMembers)
	case run.ExitCode != nil:
		return fmt.Sprintf("ended (exit code %d)", *run.ExitCode)
	}
	return run.State
}

// loadCells returns the CPU and memory of a process. One that is gone or sends no reports has neither.
func loadCells(p *status.Process) []string {
	if p.Memory == 0 {
		return []string{"-", "-"}
	}
	return []string{fmt.Sprintf("%.0f%%", 100*p.CPU), bytesize.Format(p.Memory)}
}

func runHeadRows(run *status.Run) [][]string {
	rows := [][]string{{"name", run.Name}, {"state", runState(run)}}
	if run.Cause != "" {
		rows = append(rows, []string{"cause", run.Cause})
	}
	rows = append(rows, []string{"began", run.Began.Local().Format(time.DateTime)}, []string{"build", run.Build}, []string{"durable", strconv.FormatBool(run.Durable)})
	if !run.Reports {
		rows = append(rows, []string{"reports", "none yet"})
	}
	return rows
}

func processLabel(p *status.Process) string {
	if p.Home {
		return fmt.Sprintf("%d (home)", p.Number)
	}
	return fmt.Sprint(p.Number)
}

func processRows(run *status.Run) [][]string {
	rows := [][]string{{"PROCESS", "NAME", "HOST", "STATE", "SINCE", "CPU", "MEMORY", "CPU TIME", "SENT", "RECEIVED"}}
	for _, p := range run.Processes {
		row := []string{processLabel(&p), cmp.Or(p.Name, "-"), cmp.Or(p.Host, "-"), p.State, formatAge(cmp.Or(p.Gone, p.Joined))}
		totals := []string{formatMilliseconds(float64(p.CPUTime)), bytesize.Format(p.Sent), bytesize.Format(p.Received)}
		if !run.Reports {
			totals = []string{"-", "-", "-"}
		}
		rows = append(rows, slices.Concat(row, loadCells(&p), totals))
	}
	return rows
}

func poolRows(run *status.Run) [][]string {
	rows := [][]string{{"POOL", "PLACE", "PROGRESS"}}
	for _, p := range run.Pools {
		rows = append(rows, []string{p.Name, p.Place, progress.Describe(p)})
	}
	return rows
}

func statementRows(run *status.Run) [][]string {
	rows := [][]string{{"GO STATEMENT", "PLACE", "AT HOME", "IN MEMBERS", "WORK", "WHY"}}
	for _, s := range run.Statements {
		var atHome, inMembers uint64
		var work float64
		for _, share := range s.Ran {
			if work += share.Work; share.Process == run.Processes[0].Number {
				atHome += share.Goroutines
			} else {
				inMembers += share.Goroutines
			}
		}
		rows = append(rows, []string{s.Name, s.Place, fmt.Sprint(atHome), fmt.Sprint(inMembers), formatMilliseconds(work), s.Why})
	}
	return rows
}

func movedLockRows(run *status.Run) [][]string {
	rows := [][]string{{"LOCK OR CHANNEL", "KIND", "MOVES", "WAITED"}}
	for _, l := range run.Locks {
		rows = append(rows, []string{l.Name, l.Kind, fmt.Sprint(l.Moves), formatMilliseconds(l.Waited)})
	}
	return rows
}

func timelineRows(run *status.Run) [][]string {
	rows := [][]string{{"TIME", "EVENT"}}
	for _, e := range run.Events {
		rows = append(rows, []string{e.At.Local().Format("15:04:05.000"), e.Text})
	}
	return rows
}

func formatMilliseconds(ms float64) string {
	d := time.Duration(ms * float64(time.Millisecond))
	if d >= time.Second {
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Millisecond).String()
}

func workerRows(workers []status.Worker) [][]string {
	rows := [][]string{{"WORKER", "HOST", "JOINS", "PROGRAM RUN", "SINCE"}}
	for _, w := range workers {
		rows = append(rows, []string{w.Name, w.Host, strings.Join(w.Patterns, ","), cmp.Or(w.Run, "-"), formatAge(w.Since)})
	}
	return rows
}

// programTables returns the tables that follow the list of nodes: the processes of the program runs
// that go on, and the standing workers.
func programTables(ctx context.Context, cl *client, f *nodeFilter) [][]string {
	// Neither handles anything.
	var list status.List
	if f.handles != "" || cl.call(ctx, "GET", "/v1/programs?limit=1000", nil, &list) != nil {
		return nil
	}
	matches := func(name, state string) bool {
		return strings.HasPrefix(name, f.prefix) && (len(f.states) == 0 || slices.Contains(f.states, state))
	}

	processes := [][]string{{"PROGRAM RUN", "PROCESS", "NAME", "HOST", "STATE", "SINCE", "CPU", "MEMORY"}}
	for _, run := range list.Programs {
		for _, p := range run.Processes {
			if run.State != status.Ended && matches(p.Name, p.State) {
				row := []string{run.Name, processLabel(&p), cmp.Or(p.Name, "-"), cmp.Or(p.Host, "-"), p.State, formatAge(cmp.Or(p.Gone, p.Joined))}
				processes = append(processes, append(row, loadCells(&p)...))
			}
		}
	}

	workers := slices.DeleteFunc(list.Workers, func(w status.Worker) bool { return !matches(w.Name, status.Alive) })
	return appendTables(nil, processes, workerRows(workers))
}
