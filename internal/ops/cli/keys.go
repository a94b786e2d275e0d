package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/record"
)

func (a *app) keysCmd() *cobra.Command {
	c := &cobra.Command{Use: "keys", Args: cobra.NoArgs, RunE: a.listKeys}
	c.AddCommand(
		&cobra.Command{Use: "new", Args: cobra.NoArgs, RunE: a.newKey},
		&cobra.Command{Use: "reseal", Args: cobra.NoArgs, RunE: a.resealRuns},
	)
	return c
}

func (a *app) newKey(*cobra.Command, []string) error {
	key := seal.NewKey()
	ring, err := seal.Load(key)
	if err != nil {
		return command.Errorf(command.Failed, "%w", err)
	}

	id := string(ring.First().ID())
	if a.JSON {
		b, _ := json.Marshal(map[string]string{"id": id, "key": key}) // strings cannot fail
		return a.PrintResult(string(b))
	}
	a.PrintNote("its ID is %s; keep a copy apart from the hub's backups: without it, the data that it encrypts is lost", id)
	return a.PrintResult(key)
}

func (a *app) listKeys(c *cobra.Command, _ []string) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}
	cl.getTimeout = math.MaxInt64 // the gateway reads all runs and tasks

	var list struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := cl.call(c.Context(), "GET", "/v1/keys", nil, &list); err != nil {
		return err
	}

	rows := [][]string{{"KEY", "RUNS", "TASKS", "SCHEDULES", "ENDED", "NODES"}}
	for _, raw := range list.Keys {
		var k record.Key
		if err := a.decode(raw, &k); err != nil {
			return err
		}
		if a.JSON {
			if err := a.PrintResult(string(raw)); err != nil {
				return err
			}
		}

		var nodes []string
		for _, name := range k.Nodes {
			nodes = append(nodes, string(name))
		}
		rows = append(rows, []string{k.ID, fmt.Sprint(k.Runs), fmt.Sprint(k.Tasks), fmt.Sprint(k.Schedules), fmt.Sprint(k.Ended), cmp.Or(fault.Names(nodes), "-")})
	}

	if a.JSON {
		return nil
	}
	return a.PrintTable(rows)
}

func (a *app) resealRuns(c *cobra.Command, _ []string) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}

	var raw json.RawMessage
	if err := cl.call(c.Context(), "POST", "/v1/keys/reseal", nil, &raw); err != nil {
		return err
	}
	var done record.Resealed
	if err := a.decode(raw, &done); err != nil {
		return err
	}

	text := fmt.Sprintf("re-encrypted with the key %s: %d", done.Key, done.Runs)
	if a.JSON {
		text = string(raw)
	}
	if err := a.PrintResult(text); err != nil {
		return err
	}

	if done.Busy > 0 {
		a.PrintNote("skipped because nodes are working on them: %d; run this command again later", done.Busy)
	}
	if done.Unreadable > 0 {
		return command.Errorf(command.Failed, "skipped because the gateway cannot decrypt them: %d; `distgear keys` lists the keys that runs need", done.Unreadable)
	}
	return nil
}
