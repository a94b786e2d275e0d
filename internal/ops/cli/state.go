package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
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
)

func (a *app) stateCmd() *cobra.Command {
	c, list := a.listCmd("states", stateRows), a.listCmd("states", stateRows)
	c.Use, c.Args, list.Use = "state", cobra.NoArgs, "list [PREFIX]"
	c.AddCommand(list, a.stateShowCmd(), a.stateSetCmd(), a.stateDeleteCmd(), a.stateCopiesCmd(), a.stateLocksCmd(), a.stateHandoverCmd(), a.stateDropCmd())
	c.AddCommand(a.stateSearchCmd(), a.stateSizesCmd(), a.stateExportCmd(), a.stateImportCmd())
	return c
}

func stateRows(f *listResponse) [][]string {
	rows := [][]string{{"NAME", "COPIES", "DURABLE", "OBJECTS", "IN MEMORY", "PAGED OUT"}}
	for _, s := range f.States {
		rows = append(rows, []string{s.Name, fmt.Sprint(s.Copies), fmt.Sprint(s.Durable), fmt.Sprint(s.Objects), bytesize.Format(s.InMemory), bytesize.Format(s.OnDisk)})
		if s.Importing {
			rows[len(rows)-1][1] = "importing"
		}
	}

	if slices.ContainsFunc(f.States, func(s status.State) bool { return s.Active != nil || s.Standbys > 0 }) {
		rows[0] = append(rows[0], "ACTIVE", "STANDBYS")
		for i, s := range f.States {
			rows[i+1] = append(rows[i+1], describeActive(s.Active), fmt.Sprint(s.Standbys))
		}
	}

	if slices.ContainsFunc(f.States, func(s status.State) bool { return s.Parked != nil }) {
		rows[0] = append(rows[0], "PARKED")
		for i, s := range f.States {
			rows[i+1] = append(rows[i+1], fmt.Sprint(cmp.Or(s.Parked, new(status.ParkedWork)).Count))
		}
	}
	return rows
}

func describeActive(c *status.ActiveCopy) string {
	switch {
	case c == nil:
		return "-"
	case c.Phase != status.Serving:
		return c.Name + " (" + c.Phase + ")"
	}
	return c.Name
}

// callAboutState sends a request to the path of a state, followed by rest.
func (a *app) callAboutState(c *cobra.Command, method, name, rest string, body any) (raw json.RawMessage, err error) {
	cl, err := a.newClient()
	if err != nil {
		return nil, err
	}

	err = cl.call(c.Context(), method, "/v1/states/"+stateSegment(name)+rest, body, &raw)
	return raw, err
}

// stateSegment returns the name of a state as a segment of a path.
func stateSegment(name string) string {
	if name == "." || name == ".." { // the gateway would redirect to another resource
		return strings.Repeat("%2E", len(name))
	}
	return url.PathEscape(name)
}

func (a *app) stateShowCmd() *cobra.Command {
	var limit, depth int
	var after string
	var newNames bool
	c := &cobra.Command{
		Use: "show NAME [PATH]", Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			q := url.Values{"path": args[1:], "limit": {strconv.Itoa(limit)}, "depth": {strconv.Itoa(depth)}, "after": {after}}
			if newNames {
				q.Set("names", "new")
			}
			raw, err := a.callAboutState(c, "GET", args[0], "?"+q.Encode(), nil)
			if err != nil {
				return err
			}
			return a.printStateValue(args[0], raw, newNames)
		},
	}

	c.Flags().IntVar(&limit, "limit", 100, "maximum `number` of elements of each map, slice or channel")
	c.Flags().IntVar(&depth, "depth", 0, "maximum `number` of nested levels (default 32)")
	c.Flags().StringVar(&after, "after", "", "continue the value at PATH from this `cursor`, from an earlier response")
	c.Flags().BoolVar(&newNames, "new-names", false, "print renamed fields under their new names")
	return c
}

// printStateValue prints the value as the result, and notes on what it lacks.
func (a *app) printStateValue(name string, raw json.RawMessage, hasNewNames bool) error {
	if a.JSON {
		return a.PrintResult(string(raw))
	}

	var v status.StateValue
	if err := a.decode(raw, &v); err != nil {
		return err
	}
	if err := a.PrintResult(indentStateValue(v.Value)); err != nil {
		return err
	}

	if !hasNewNames {
		for _, stored := range slices.Sorted(maps.Keys(v.Renamed)) {
			a.PrintNote("%s is now called %s; --new-names prints it so", show.OneLine(stored), show.OneLine(v.Renamed[stored]))
		}
	}
	for _, o := range v.Omitted {
		next := "distgear state show " + show.ShellQuote(name) + " " + show.ShellQuote(o.Path)
		if o.Next != "" {
			next += " --after " + show.ShellQuote(o.Next)
		}
		a.PrintNote("omitted: %s; see %s", o.What, next)
	}
	a.noteParkedWork(name, v.Parked)
	return nil
}

func (a *app) noteParkedWork(state string, parked *status.ParkedWork) {
	if parked != nil {
		a.PrintNote("%s; %s", show.OneLine(parked.Describe(state)), show.OneLine(parked.Advice()))
	}
}

func (a *app) stateLocksCmd() *cobra.Command {
	var limit int
	var held bool
	c := &cobra.Command{
		Use: "locks NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			raw, err := a.callAboutState(c, "GET", args[0], "/locks?limit="+strconv.Itoa(limit), nil)
			if err != nil {
				return err
			}
			return a.printStateLocks(raw, held)
		},
	}

	c.Flags().IntVar(&limit, "limit", 20, "maximum `number` of moving items to list")
	c.Flags().BoolVar(&held, "held", false, "list only long-held locks")
	return c
}

func (a *app) printStateLocks(raw json.RawMessage, onlyHeld bool) error {
	var list status.MovingLocks
	if err := a.decode(raw, &list); err != nil {
		return err
	}

	switch {
	case onlyHeld:
		return a.printHeldLocks(&list)
	case len(list.Held) > 0 && a.JSON: // scripts expect one kind of line
		a.PrintNote("some locks have been held for a long time: list them with --held")
	case len(list.Held) > 0:
		if err := cmp.Or(a.printHeldLocks(&list), a.PrintResult("")); err != nil {
			return err
		}
	}

	if list.More {
		a.PrintNote("there are more: give a larger --limit")
	}
	return printItems(a, list.Locks, movingLockRows)
}

func movingLockRows(locks []status.MovingLock) [][]string {
	rows := [][]string{{"NAME", "TYPE", "MOVES", "TO READ"}}
	for _, l := range locks {
		rows = append(rows, []string{l.Name, cmp.Or(l.Type, "-"), fmt.Sprint(l.Moves), fmt.Sprint(l.ToRead)})
	}
	return rows
}

func (a *app) stateHandoverCmd() *cobra.Command {
	var body struct {
		Reason string `json:"reason,omitempty"`
	}
	wait := 2 * time.Minute
	c := &cobra.Command{
		Use: "handover NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			var state status.State
			raw, err := a.callAboutState(c, "POST", args[0], "/handover", body)
			if err == nil {
				err = a.decode(raw, &state)
			}
			if err == nil && wait > 0 {
				state, err = a.awaitSuccessor(c.Context(), state, wait)
			}

			switch {
			case err != nil:
				return err
			case a.JSON:
				line, _ := json.Marshal(state) // strings and numbers
				return a.PrintResult(string(line))
			case wait > 0:
				a.PrintNote("%s is the active copy of %s now", show.OneLine(state.Active.Name), show.OneLine(args[0]))
			}
			return nil
		},
	}

	c.Flags().StringVar(&body.Reason, "reason", "", "`reason` to record in the audit log")
	c.Flags().Var((*durationFlag)(&wait), "wait", "wait for this `time` until another copy serves; 0 returns immediately")
	return c
}

// awaitSuccessor returns the state once another copy serves it than before.
func (a *app) awaitSuccessor(ctx context.Context, before status.State, wait time.Duration) (status.State, error) {
	cl, err := a.newClient()
	for deadline := time.Now().Add(wait); err == nil && time.Now().Before(deadline); {
		var list status.StateList
		err = cl.call(ctx, "GET", "/v1/states?"+url.Values{"prefix": {before.Name}, "limit": {"1"}}.Encode(), nil, &list)
		for _, s := range list.States {
			if s.Name == before.Name && s.Active != nil && s.Active.Phase == status.Serving && (before.Active == nil || s.Active.Process != before.Active.Process) {
				return s, nil
			}
		}

		select {
		case <-time.After(readyInterval):
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}

	if err == nil {
		err = fmt.Errorf("no other copy serves after %v", wait)
	}
	return before, command.Errorf(command.Unknown, "the handover has begun, and `distgear state list` shows its progress: %v", err)
}

func (a *app) stateDropCmd() *cobra.Command {
	var body struct {
		Reason string `json:"reason,omitempty"`
	}
	c := &cobra.Command{
		Use: "drop NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			raw, err := a.callAboutState(c, "POST", args[0], "/drop", body)
			if err != nil {
				return err
			}

			if a.JSON {
				return a.PrintResult(string(raw))
			}
			a.PrintNote("%s is dropped", show.OneLine(args[0]))
			return nil
		},
	}

	c.Flags().StringVar(&body.Reason, "reason", "", "`reason` to record in the audit log")
	return c
}
