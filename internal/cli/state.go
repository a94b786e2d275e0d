package cli

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/bytesize"
	"github.com/distgear/distgear/internal/cli/show"
	"github.com/distgear/distgear/internal/programhub/status"
)

func (a *app) stateCmd() *cobra.Command {
	c, list := a.listCmd("states", stateRows), a.listCmd("states", stateRows)
	c.Use, c.Args, list.Use = "state", cobra.NoArgs, "list [PREFIX]"
	c.AddCommand(list, a.stateShowCmd(), a.stateLocksCmd(), a.stateDropCmd())
	return c
}

func stateRows(f *listResponse) [][]string {
	rows := [][]string{{"NAME", "COPIES", "DURABLE", "OBJECTS", "IN MEMORY", "PAGED OUT"}}
	for _, s := range f.States {
		rows = append(rows, []string{s.Name, fmt.Sprint(s.Copies), fmt.Sprint(s.Durable), fmt.Sprint(s.Objects), bytesize.Format(s.InMemory), bytesize.Format(s.OnDisk)})
	}
	return rows
}

// callAboutState sends a request to the path of a state, followed by rest.
func (a *app) callAboutState(c *cobra.Command, method, name, rest string, body any) (raw json.RawMessage, err error) {
	cl, err := a.newClient()
	if err != nil {
		return nil, err
	}

	segment := url.PathEscape(name)
	if name == "." || name == ".." { // the gateway would redirect to another resource
		segment = strings.Repeat("%2E", len(name))
	}
	err = cl.call(c.Context(), method, "/v1/states/"+segment+rest, body, &raw)
	return raw, err
}

func (a *app) stateShowCmd() *cobra.Command {
	var limit, depth int
	var after string
	c := &cobra.Command{
		Use: "show NAME [PATH]", Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			q := url.Values{"path": args[1:], "limit": {strconv.Itoa(limit)}, "depth": {strconv.Itoa(depth)}, "after": {after}}
			raw, err := a.callAboutState(c, "GET", args[0], "?"+q.Encode(), nil)
			if err != nil {
				return err
			}
			return a.printStateValue(args[0], raw)
		},
	}

	c.Flags().IntVar(&limit, "limit", 100, "maximum `number` of elements of each map, slice or channel")
	c.Flags().IntVar(&depth, "depth", 0, "maximum `number` of nested levels (default 32)")
	c.Flags().StringVar(&after, "after", "", "continue the value at PATH from this `cursor`, which an earlier answer has given")
	return c
}

// printStateValue prints the value as the result, and notes on what it lacks.
func (a *app) printStateValue(name string, raw json.RawMessage) error {
	if a.JSON {
		return a.PrintResult(string(raw))
	}

	var v status.StateValue
	if err := a.decode(raw, &v); err != nil {
		return err
	}
	var indented bytes.Buffer
	_ = json.Indent(&indented, v.Value, "", "  ") // decode has checked it

	// The gateway escapes these for web pages. The first pair keeps an escaped backslash from beginning an escape.
	readable := strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&")
	if err := a.PrintResult(readable.Replace(indented.String())); err != nil {
		return err
	}

	for _, o := range v.Omitted {
		next := "distgear state show " + show.ShellQuote(name) + " " + show.ShellQuote(o.Path)
		if o.Next != "" {
			next += " --after " + show.ShellQuote(o.Next)
		}
		a.PrintNote("left out: %s; see %s", o.What, next)
	}
	return nil
}

func (a *app) stateLocksCmd() *cobra.Command {
	var limit int
	c := &cobra.Command{
		Use: "locks NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			raw, err := a.callAboutState(c, "GET", args[0], "/locks?limit="+strconv.Itoa(limit), nil)
			if err != nil {
				return err
			}
			return a.printMovingLocks(raw)
		},
	}

	c.Flags().IntVar(&limit, "limit", 20, "maximum `number` of items to list")
	return c
}

func (a *app) printMovingLocks(raw json.RawMessage) error {
	var list status.MovingLocks
	if err := a.decode(raw, &list); err != nil {
		return err
	}
	if list.More {
		a.PrintNote("there are more: give a larger --limit")
	}

	if a.JSON {
		for _, l := range list.Locks {
			line, _ := json.Marshal(l) // strings and numbers
			if err := a.PrintResult(string(line)); err != nil {
				return err
			}
		}
		return nil
	}

	rows := [][]string{{"NAME", "TYPE", "MOVES", "TO READ"}}
	for _, l := range list.Locks {
		rows = append(rows, []string{l.Name, cmp.Or(l.Type, "-"), fmt.Sprint(l.Moves), fmt.Sprint(l.ToRead)})
	}
	return a.PrintTable(rows)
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

	c.Flags().StringVar(&body.Reason, "reason", "", "reason, which the audit keeps")
	return c
}
