package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/schedules"
	"github.com/distgear/distgear/shared"
	"github.com/distgear/distgear/space"
)

// listResponse is the union of the gateway's responses to the commands that listCmd builds.
type listResponse struct {
	Locks   []shared.LockInfo   `json:"locks"`
	Objects []shared.ObjectInfo `json:"objects"`
	Queues  []shared.QueueInfo  `json:"queues"`
	Spaces  []space.Info        `json:"spaces"`

	Executors []executor.Info  `json:"executors"`
	Schedules []schedules.Info `json:"schedules"`
	Boards    []listedBoard    `json:"boards"`

	Programs []status.Run    `json:"programs"`
	Workers  []status.Worker `json:"workers"`
	States   []status.State  `json:"states"`

	Cycles []shared.Cycle `json:"cycles"`
	More   bool           `json:"more"`
}

func (a *app) locksCmd() *cobra.Command {
	return a.listCmd("locks",
		func(f *listResponse) [][]string {
			rows := [][]string{{"NAME", "KIND", "HELD BY", "MODE", "GRANT", "SINCE", "QUEUE", "FIRST SINCE", "ON CONDITIONS", "CONTENDED"}}
			for _, l := range f.Locks {
				rows = append(rows, lockRow(l))
			}
			return rows
		})
}

func lockRow(l shared.LockInfo) []string {
	row := []string{l.Name, l.Kind, "-", "-", "-", "-", "-", "-", strconv.Itoa(l.Waiting), strconv.FormatUint(uint64(l.Contentions), 10)}
	if len(l.Holders) > 0 {
		var by []string
		for _, h := range l.Holders {
			by = append(by, string(h.Node))
		}
		h := l.Holders[0]
		row[2], row[3], row[4], row[5] = joinFirstFew(by, len(by)), h.Mode, strconv.FormatUint(h.Grant, 10), formatAge(h.Since)
	}

	if len(l.Queue) > 0 {
		var by []string
		for _, q := range l.Queue {
			by = append(by, string(q.Node))
		}
		row[6], row[7] = joinFirstFew(by, l.Queued), formatAge(l.Queue[0].Since)
	}
	return row
}

// joinFirstFew joins up to four words, and appends how many of total are left out.
func joinFirstFew(words []string, total int) string {
	n := min(len(words), 4)
	text := strings.Join(words[:n], ",")
	if total > n {
		text += fmt.Sprintf(",+%d", total-n)
	}
	return text
}

func (a *app) objectsCmd() *cobra.Command {
	return a.listCmd("objects", func(f *listResponse) [][]string {
		rows := [][]string{{"NAME", "KIND", "SIZE", "ENTRIES", "VALUE", "WAITING", "NODES"}}
		for _, o := range f.Objects {
			var nodes []string
			for _, n := range o.Nodes {
				nodes = append(nodes, string(n))
			}

			size, value := "-", "-"
			if o.Size > 0 && o.Kind != "lock" { // the Size of a lock encodes its variant
				size = strconv.FormatUint(o.Size, 10)
			}
			if slices.Contains([]string{"counter", "latch", "wait group", "once"}, o.Kind) && !a.lacksValues.Load() {
				value = strconv.FormatInt(o.Value, 10)
			}

			rows = append(rows, []string{o.Name, o.Kind, size, strconv.Itoa(o.Entries), value, strconv.Itoa(o.Waiting), cmp.Or(joinFirstFew(nodes, o.Open), "-")})
		}
		return append(rows, memoryRows(f.Objects)...)
	})
}

func (a *app) queuesCmd() *cobra.Command {
	c := a.listCmd("queues", func(f *listResponse) [][]string {
		rows := [][]string{{"NAME", "LENGTH", "CAPACITY", "TAKERS", "PUTTERS", "CLAIMED"}}
		for _, q := range f.Queues {
			capacity := "-"
			if q.Capacity > 0 {
				capacity = strconv.Itoa(q.Capacity)
			}
			rows = append(rows, []string{q.Name, strconv.Itoa(q.Length), capacity, strconv.Itoa(q.Takers), strconv.Itoa(q.Putters), strconv.Itoa(q.Claimed)})
		}
		return rows
	})
	c.AddCommand(a.queuesPurgeCmd())
	return c
}

// listCmd returns a command that lists GET /v1/WHAT. table converts the response into rows.
func (a *app) listCmd(what string, table func(*listResponse) [][]string) *cobra.Command {
	var watch bool
	var limit int
	c := &cobra.Command{
		Use: what + " [PREFIX]", Args: cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			q := url.Values{"limit": {strconv.Itoa(limit)}, "prefix": args}
			path := "/v1/" + what + "?" + q.Encode()
			show := func(raw json.RawMessage) error { return a.printList(what, raw, table) }
			if watch {
				return a.watchList(c.Context(), cl, path, what, show)
			}

			var raw json.RawMessage
			if err := cl.call(c.Context(), "GET", path, nil, &raw); err != nil {
				return err
			}
			return show(raw)
		},
	}

	c.Flags().BoolVarP(&watch, "watch", "w", false, "write the list again whenever it changes")
	c.Flags().IntVar(&limit, "limit", 1000, "maximum `number` of items to list")
	return c
}

// printList prints a list as a table or, with --json, each item as the gateway sent it.
func (a *app) printList(what string, raw json.RawMessage, table func(*listResponse) [][]string) error {
	var f listResponse
	var rawLists map[string]json.RawMessage
	if err := errors.Join(a.decode(raw, &f), a.decode(raw, &rawLists)); err != nil {
		return err
	}
	if f.More {
		a.PrintNote("there are more: give a PREFIX, or a larger --limit")
	}

	if a.JSON {
		for _, name := range []string{what, "cycles", "workers"} {
			var lines []json.RawMessage
			if rawLists[name] != nil && json.Unmarshal(rawLists[name], &lines) != nil {
				return command.Errorf(command.Unknown, "the gateway sent a response that this version does not understand")
			}
			for _, l := range lines {
				if err := a.PrintResult(string(l)); err != nil {
					return err
				}
			}
		}
		return nil
	}

	if err := a.PrintTable(table(&f)); err != nil {
		return err
	}
	if rows := limitRows(f.Executors); rows != nil {
		if err := errors.Join(a.PrintResult(""), a.PrintTable(rows)); err != nil {
			return err
		}
	}
	for _, s := range f.States {
		a.noteParkedWork(s.Name, s.Parked)
	}
	for _, c := range f.Cycles {
		if err := a.PrintResult("\nWAIT-FOR CYCLE" + describeCycle(c)); err != nil {
			return err
		}
	}
	return nil
}

func describeCycle(c shared.Cycle) string {
	var b strings.Builder
	for _, w := range c.Waits {
		fmt.Fprintf(&b, "\n  %s on %s holds %s and waits for %s since %s", w.Func, w.Node, strings.Join(w.Holds, ", "), w.Lock, formatAge(w.Since))
	}
	return b.String()
}
