package cli

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/shared"
)

func (a *app) quarantineCmd() *cobra.Command {
	c := &cobra.Command{Use: "quarantine", Args: cobra.NoArgs, RunE: a.listQuarantines}
	c.AddCommand(
		&cobra.Command{Use: "show ID", Args: cobra.ExactArgs(1), RunE: a.showQuarantine},
		&cobra.Command{Use: "lift ID", Args: cobra.ExactArgs(1), RunE: a.liftQuarantine},
	)
	return c
}

// fetchQuarantines returns the gateway's descriptions of the quarantines.
func (a *app) fetchQuarantines(c *cobra.Command) ([]json.RawMessage, error) {
	cl, err := a.newClient()
	if err != nil {
		return nil, err
	}

	var list struct {
		Quarantines []json.RawMessage `json:"quarantines"`
		More        bool              `json:"more"`
	}
	err = cl.call(c.Context(), "GET", "/v1/quarantines?limit=1000", nil, &list)
	if list.More {
		a.PrintNote("there are more than these %d quarantines", len(list.Quarantines))
	}
	return list.Quarantines, err
}

func (a *app) listQuarantines(c *cobra.Command, _ []string) error {
	all, err := a.fetchQuarantines(c)
	if err != nil {
		return err
	}

	rows := [][]string{{"ID", "EFFECT", "PANICS", "LAST", "HUB", "CAUSE"}}
	for _, raw := range all {
		var q shared.QuarantineInfo
		if err := a.decode(raw, &q); err != nil {
			return err
		}
		if a.JSON {
			if err := a.PrintResult(string(raw)); err != nil {
				return err
			}
		}
		rows = append(rows, []string{strconv.FormatUint(q.ID, 10), q.Effect, strconv.Itoa(q.Panics), formatAge(q.At), q.Hub, q.Cause})
	}

	if a.JSON {
		return nil
	}
	return a.PrintTable(rows)
}

func (a *app) showQuarantine(c *cobra.Command, args []string) error {
	all, err := a.fetchQuarantines(c)
	if err != nil {
		return err
	}

	for _, raw := range all {
		var q shared.QuarantineInfo
		if err := a.decode(raw, &q); err != nil {
			return err
		}
		switch {
		case strconv.FormatUint(q.ID, 10) != args[0]:
		case a.JSON:
			return a.PrintResult(string(raw))
		default:
			return a.PrintResult(fmt.Sprintf("cause: %s\neffect: %s\npanic: %s\n\n%s", q.Cause, q.Effect, q.Value, strings.TrimSpace(q.Stack)))
		}
	}
	return command.Errorf(command.NeverRan, "there is no quarantine %.100q; `distgear quarantine` lists them", args[0])
}

func (a *app) liftQuarantine(c *cobra.Command, args []string) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}

	var raw json.RawMessage
	if err := cl.call(c.Context(), "POST", "/v1/quarantines/"+url.PathEscape(args[0])+"/lift", nil, &raw); err != nil {
		return err
	}
	if a.JSON {
		return a.PrintResult(string(raw))
	}
	return a.PrintResult("lifted quarantine " + args[0])
}
