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

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/record"
)

func (a *app) runsCmd() *cobra.Command {
	c := &cobra.Command{
		Use:  "runs",
		Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error { return a.listRuns(c.Context(), url.Values{}) },
	}
	c.AddCommand(a.runsListCmd(), a.runsShowCmd(), a.runsWatchCmd(), a.runsCancelCmd(), a.runsUndoCmd(),
		a.runsSignalCmd(), a.runsApproveCmd(), a.runsAdoptCmd(), a.runsForkCmd(), a.runsTerminateCmd(), a.runsRetryCmd(), a.runsResolveCmd(), a.runsDeleteCmd(),
		a.runsRollbackCmd(), a.runsKeepCmd(), a.runsAcknowledgeCmd())
	return c
}

func (a *app) runsListCmd() *cobra.Command {
	var filter runFilter
	var limit int
	var watch bool
	c := &cobra.Command{
		Use: "list", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			q := filter.query()
			q.Set("limit", strconv.Itoa(limit))
			if watch {
				return a.watchRuns(c.Context(), "/v1/runs?"+q.Encode())
			}
			return a.listRuns(c.Context(), q)
		},
	}

	filter.addFlags(c)
	f := c.Flags()
	f.IntVar(&limit, "limit", 100, "maximum `number` of items to list")
	f.BoolVarP(&watch, "watch", "w", false, "keep running, and write each change of state")
	return c
}

// watchRuns prints a line for each run, and another whenever its state changes.
func (a *app) watchRuns(ctx context.Context, path string) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}

	previous := map[record.RunID]record.RunState{} // states in the previous list
	return a.watchWithReconnect(ctx, func(seen func()) error {
		for raw, err := range streamValues[json.RawMessage](ctx, cl, path, "runs") {
			if err != nil {
				return err
			}
			seen()

			var list runList
			if err := a.decode(raw, &list); err != nil {
				return err
			}

			current := make(map[record.RunID]record.RunState, len(list.Runs))
			for _, r := range slices.Backward(list.Runs) {
				current[r.ID] = r.State
				if previous[r.ID] == r.State {
					continue
				}
				if err := a.printRunChange(r); err != nil {
					return err
				}
			}
			previous = current
		}
		return command.Errorf(command.Unreachable, "the gateway at %s closed the stream", cl.base)
	})
}

func (a *app) printRunChange(r record.Run) error {
	if a.JSON {
		return a.printRunJSON(r)
	}

	at := time.Now()
	if r.State.Final() {
		at = r.Ended
	}
	text := fmt.Sprintf("%s  %-12s %s  %s", at.Local().Format("15:04:05.000"), r.State, r.ID, r.Event)
	if r.Node != "" {
		text += "  on " + string(r.Node)
	}
	if r.Error != "" {
		text += "  (" + show.OneLine(r.Error) + ")"
	}
	return a.PrintResult(text)
}

type runList struct {
	Runs []record.Run `json:"runs"`
	More bool         `json:"more"`
}

func (a *app) listRuns(ctx context.Context, q url.Values) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}

	var list runList
	if err := cl.call(ctx, "GET", "/v1/runs?"+q.Encode(), nil, &list); err != nil {
		return err
	}
	if list.More {
		a.PrintNote("there are more: give a larger --limit, a --state or an --event, a --label or a time")
	}

	rows := [][]string{{"ID", "EVENT", "STATE", "NODE", "STARTED", "TOOK"}}
	waiting := slices.ContainsFunc(list.Runs, func(r record.Run) bool { return formatRunWaits(&r) != "" })
	if waiting {
		rows[0] = append(rows[0], "WAITS FOR")
	}
	labelled := slices.ContainsFunc(list.Runs, func(r record.Run) bool { return len(r.Labels) > 0 })
	if labelled {
		rows[0] = append(rows[0], "LABELS")
	}
	for _, r := range list.Runs {
		if a.JSON {
			if err := a.printRunJSON(r); err != nil {
				return err
			}
			continue
		}
		took := "-"
		if !r.Ended.IsZero() {
			took = r.Ended.Sub(r.Started).Round(time.Millisecond).String()
		}
		row := []string{string(r.ID), r.Event, string(r.State), cmp.Or(string(r.Node), "-"), formatAge(r.Started), took}
		if waiting {
			row = append(row, cmp.Or(formatRunWaits(&r), "-"))
		}
		if labelled {
			row = append(row, cmp.Or(formatRunLabels(r.Labels), "-"))
		}
		rows = append(rows, row)
	}

	if a.JSON {
		return nil
	}
	return a.PrintTable(rows)
}

// formatRunWaits names the signals, the workers and the limit that a run waits for.
func formatRunWaits(r *record.Run) string {
	waits := slices.Clone(r.Waits)
	for _, need := range r.Needs {
		waits = append(waits, "a worker of "+need)
	}
	if r.Limit != "" {
		waits = append(waits, "the "+r.Limit)
	}
	if r.Paused != "" {
		waits = append(waits, "the pause of "+r.Paused)
	}
	return show.OneLine(strings.Join(waits, ", "))
}

func (a *app) printRunJSON(r record.Run) error {
	b, err := json.Marshal(r)
	if err != nil {
		return command.Errorf(command.Unknown, "%w", err)
	}
	return a.PrintResult(string(b))
}

func runPath(id string) string { return "/v1/runs/" + url.PathEscape(id) }

func (a *app) runsShowCmd() *cobra.Command {
	return &cobra.Command{
		Use: "show ID", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			var rec runWithJournal
			if err := cl.call(c.Context(), "GET", runPath(args[0]), nil, &rec); err != nil {
				return err
			}
			if rec.Durable {
				if err := cl.call(c.Context(), "GET", runPath(args[0])+"/journal", nil, &rec.Journal); err != nil {
					return err
				}
			}

			if a.JSON {
				b, err := json.Marshal(rec)
				if err != nil {
					return command.Errorf(command.Unknown, "%w", err)
				}
				return a.PrintResult(string(b))
			}
			return a.PrintResult(rec.describe(a.Ink()))
		},
	}
}

// runWithJournal is the result of "runs show".
type runWithJournal struct {
	record.Run

	Journal *struct {
		Entries []record.Entry `json:"entries"`
	} `json:"journal,omitempty"`
}

func (r *runWithJournal) describe(ink show.Ink) string {
	text := show.Tree(r.Run, time.Now(), ink)
	text += describeFailedSteps(r.Run) + describeWaits(r.Run) + describeUntaken(r.Run)
	if r.Round > 0 {
		text += fmt.Sprintf("\nround   %d", r.Round)
	}
	if r.Status != nil {
		text += "\nstatus  " + show.OneLine(string(r.Status))
	}
	if len(r.Labels) > 0 {
		text += "\nlabels  " + formatRunLabels(r.Labels)
	}
	if r.Input != nil {
		text += "\ninput   " + string(r.Input)
	}
	if r.Result != nil {
		text += "\nresult  " + string(r.Result)
	}
	if r.Journal != nil {
		text += "\n\n" + show.Timeline(r.Journal.Entries, ink)
	}
	return text
}

// describeWaits describes a run's key, what a durable run waits for, and the commands that let it continue.
func describeWaits(rec record.Run) string {
	var b strings.Builder
	id := show.ShellQuote(string(rec.ID))
	if rec.Key != "" {
		fmt.Fprintf(&b, "\nkey     %s", show.OneLine(rec.Key))
	}
	if rec.Limit != "" {
		fmt.Fprintf(&b, "\nwaits   for the %s: `distgear executors` shows what else does", show.OneLine(rec.Limit))
	}
	if rec.Paused != "" {
		fmt.Fprintf(&b, "\nwaits   %s", describePause(rec.Paused))
	}
	for _, name := range rec.Waits {
		if of, ok := strings.CutPrefix(name, "approve "); ok {
			fmt.Fprintf(&b, "\nwaits   for a decision: `distgear runs approve %s %s --yes`, or `--no`", id, show.ShellQuote(of))
		} else {
			fmt.Fprintf(&b, "\nwaits   for a signal: `distgear runs signal %s %s`, and the JSON that it carries, if any", id, show.ShellQuote(name))
		}
	}
	for _, need := range rec.Needs {
		fmt.Fprintf(&b, "\nwaits   for a worker of %s: start a node that handles it", show.OneLine(need))
	}
	if !rec.Until.IsZero() {
		fmt.Fprintf(&b, "\nwaits   until %s", rec.Until.Local().Format(time.DateTime))
	}

	if rec.State == record.Parked {
		lines := append(strings.Split(rec.Error, "\n"), adviseOnParked(&rec)...)
		b.WriteString("\nparked  " + strings.Join(lines, "\n        "))
	}
	return b.String()
}

// adviseOnParked returns a line for each thing that an operator can do about a parked run.
func adviseOnParked(rec *record.Run) []string {
	id := show.ShellQuote(string(rec.ID))
	lines := []string{
		fmt.Sprintf("decide: `distgear runs adopt %s` resumes it if the current handler can continue it", id),
		fmt.Sprintf("`distgear runs cancel %s` ends it; finished plans may stay done unless the event has Rollback, and you may then have to choose `runs rollback` or `runs keep`", id),
	}
	switch {
	case strings.HasPrefix(rec.Error, runlog.EffectsStand):
		lines = []string{
			fmt.Sprintf("decide: `distgear runs rollback %s` or `distgear runs keep %[1]s` ends it", id),
			fmt.Sprintf("after either, `distgear runs retry %s` tries again what has failed", id),
		}
	case runlog.OutlastsAdoption(rec.Error):
		lines[0] = "decide: start a program that fits it, and it continues; an adoption would park it again"
	}

	if isChild := strings.Contains(string(rec.ID), "/"); !isChild { // a parent would not take the result of a fork
		lines = append(lines, fmt.Sprintf("`distgear runs fork %s STEP` raises another run from that step", id))
	}
	return append(lines, fmt.Sprintf("`distgear runs terminate %s --reason WHY` ends it and undoes nothing", id))
}

// describeUntaken lists the signals that a run has ended without.
func describeUntaken(rec record.Run) string {
	var b strings.Builder
	for _, s := range rec.Untaken {
		fmt.Fprintf(&b, "\nuntaken signal %s", show.OneLine(s.Name))
		if len(s.Value) > 0 {
			b.WriteString(": " + show.OneLine(string(s.Value)))
		}
	}
	return b.String()
}

// describeFailedSteps lists the errors of steps, and the command that resolves a stuck one.
func describeFailedSteps(rec record.Run) string {
	var b strings.Builder
	for _, p := range rec.Plans {
		for _, s := range p.Steps {
			if s.Error == "" || s.State == "ok" {
				continue
			}
			fmt.Fprintf(&b, "\n%-7s %s: %s", s.State, s.Name, strings.ReplaceAll(s.Error, "\n", "\n        "))
			if s.State == "stuck" && !rec.State.Final() {
				b.WriteString("\n        it is retried with backoff, unless its failure is permanent")
				fmt.Fprintf(&b, "\n        decide: `distgear runs undo %s %s retry`; or `skip` or `done`, with `--reason WHY`", show.ShellQuote(string(rec.ID)), show.ShellQuote(s.Name))
			}
		}
	}
	return b.String()
}

func (a *app) runsWatchCmd() *cobra.Command {
	return &cobra.Command{
		Use: "watch ID",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return command.Errorf(command.Usage, "give the ID of a run: distgear runs watch ID; `distgear runs list --watch` follows all runs")
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			state, err := a.watchRunOrJournal(c.Context(), cl, args[0])
			if err != nil {
				return explainInterrupt(err, "the run continues")
			}
			if state != record.OK {
				return command.Errorf(command.Failed, "the run is %s", state)
			}
			return nil
		},
	}
}

// watchRunOrJournal prints the changes of a run, or the journal entries of a durable run, and
// returns the run's final state.
func (a *app) watchRunOrJournal(ctx context.Context, cl *client, id string) (record.RunState, error) {
	var rec record.Run
	if err := cl.call(ctx, "GET", runPath(id), nil, &rec); err != nil {
		return "", err
	}

	emit := func(v any, text func() string) error {
		if !a.JSON {
			return a.PrintResult(text())
		}
		b, err := json.Marshal(v)
		if err != nil {
			return command.Errorf(command.Unknown, "%w", err)
		}
		return a.PrintResult(string(b))
	}

	if !rec.Durable {
		rec, err := a.watchRun(ctx, cl, record.RunID(id), func(ch show.Change) error { return emit(ch, ch.String) })
		return rec.State, err
	}

	var since time.Time
	width := 0
	for e, err := range streamValues[journalEvent](ctx, cl, runPath(id)+"/journal", "entry", "status", "end") {
		switch {
		case err != nil:
			return "", err
		case e.State != "":
			return e.State, nil
		case e.What == "":
			if err := emit(e.statusEvent, e.statusEvent.String); err != nil {
				return "", err
			}
			continue
		case since.IsZero():
			since = e.At
		}
		width = max(width, len(e.Step))
		if err := emit(e.Entry, func() string { return show.EntryLine(&e.Entry, since, width, a.Ink()) }); err != nil {
			return "", err
		}
	}

	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	return "", command.Errorf(command.Unknown, "the gateway closed the stream before the run ended: keep following it with `distgear runs watch %s`", show.ShellQuote(id))
}

// journalEvent is an event of a journal stream: an entry, a status, or the run's final state.
type journalEvent struct {
	record.Entry
	statusEvent

	State record.RunState `json:"state"`
}

// statusEvent reports that the status or the round of a run has changed.
type statusEvent struct {
	Round  int             `json:"round"`
	Status json.RawMessage `json:"status,omitempty"`
}

func (e statusEvent) String() string {
	var parts []string
	if e.Round > 0 {
		parts = append(parts, fmt.Sprint("round ", e.Round))
	}
	if e.Status != nil {
		parts = append(parts, "status "+show.OneLine(string(e.Status)))
	}
	return strings.Join(parts, ", ")
}

// sendRunOperation posts an operation on the run with the given ID, and prints a confirmation.
func (a *app) sendRunOperation(ctx context.Context, path string, body any, id string) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}

	var accepted map[string]any
	if err := cl.call(ctx, "POST", path, body, &accepted); err != nil {
		return err
	}

	if a.JSON {
		b, err := json.Marshal(accepted)
		if err != nil {
			return command.Errorf(command.Unknown, "%w", err)
		}
		return a.PrintResult(string(b))
	}
	a.PrintNote("requested: `distgear runs watch %s` shows the outcome", show.ShellQuote(id))
	return nil
}

func (a *app) runsUndoCmd() *cobra.Command {
	var reason string
	c := &cobra.Command{
		Use: "undo ID STEP retry|skip|done", Args: cobra.ExactArgs(3),
		ValidArgs: []string{"retry", "skip", "done"},
		RunE: func(c *cobra.Command, args []string) error {
			how := record.Resolution(args[2])
			switch {
			case how != record.Retry && how != record.Skip && how != record.MarkDone:
				return command.Errorf(command.Usage, "%s is neither retry, skip nor done", how)
			case how != record.Retry && reason == "":
				return command.Errorf(command.Usage, "%s needs a --reason: it is logged where the run is", how)
			}
			return a.sendRunOperation(c.Context(), runPath(args[0])+"/undo/"+url.PathEscape(args[1]), map[string]string{"how": string(how), "reason": reason}, args[0])
		},
	}

	c.Flags().StringVar(&reason, "reason", "", "`reason` to record in the journal; required for skip and done")
	return c
}
