package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/space"
)

func spacePath(name string) string { return "/v1/spaces/" + url.PathEscape(name) }

func (a *app) spacesCmd() *cobra.Command {
	c := a.listCmd("spaces", func(f *listResponse) [][]string {
		rows := [][]string{spaceColumns()}
		for i := range f.Spaces {
			rows = append(rows, spaceRow(&f.Spaces[i]))
		}
		return rows
	})

	c.AddCommand(a.spacesShowCmd(), a.spacesReadCmd(), a.spacesCountCmd())
	return c
}

func spaceColumns() []string {
	return []string{"NAME", "ENTRIES", "CLAIMED", "WAITING", "WATCHERS", "INDEXES", "SIZE"}
}

func spaceRow(s *space.Info) []string {
	row := []string{s.Name}
	for _, n := range []int{s.Entries, s.Claimed, s.Waiting, s.Watchers, s.Indexes} {
		row = append(row, strconv.Itoa(n))
	}
	return append(row, bytesize.Format(s.Bytes))
}

// getFromSpace fetches a document. With --json it prints that, and otherwise it decodes it into v and calls
// printText.
func (a *app) getFromSpace(ctx context.Context, path string, v any, printText func() error) error {
	cl, err := a.newClient()
	if err != nil {
		return err
	}
	var raw json.RawMessage
	if err := cl.call(ctx, "GET", path, nil, &raw); err != nil {
		return err
	}

	if a.JSON {
		return a.PrintResult(string(raw))
	}
	if err := a.decode(raw, v); err != nil {
		return err
	}
	return printText()
}

func (a *app) spacesShowCmd() *cobra.Command {
	return &cobra.Command{
		Use: "show NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			var info space.Info
			return a.getFromSpace(c.Context(), spacePath(args[0]), &info, func() error {
				var rows [][]string
				for i, cell := range spaceRow(&info) {
					rows = append(rows, []string{strings.ToLower(spaceColumns()[i]), cell})
				}
				return a.PrintTable(rows)
			})
		},
	}
}

func (a *app) spacesCountCmd() *cobra.Command {
	return &cobra.Command{
		Use: "count NAME [PATTERN...]", Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			var answer struct {
				Count int `json:"count"`
			}
			path := spacePath(args[0]) + "/count?" + url.Values{"match": args[1:]}.Encode()
			return a.getFromSpace(c.Context(), path, &answer, func() error { return a.PrintResult(strconv.Itoa(answer.Count)) })
		},
	}
}

func (a *app) spacesReadCmd() *cobra.Command {
	var watch bool
	var limit int
	c := &cobra.Command{
		Use: "read NAME [PATTERN...]", Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			path := spacePath(args[0]) + "/entries?" + url.Values{"match": args[1:], "limit": {strconv.Itoa(limit)}}.Encode()
			if watch {
				return a.watchEntries(c.Context(), cl, args[0], path)
			}

			var raw json.RawMessage
			if err := cl.call(c.Context(), "GET", path, nil, &raw); err != nil {
				return err
			}
			return a.printEntries(raw)
		},
	}

	c.Flags().BoolVarP(&watch, "watch", "w", false, "keep running, and write each change of a matching entry")
	c.Flags().IntVar(&limit, "limit", 100, "maximum `number` of entries to list")
	return c
}

// spaceEntry is an entry as the gateway sends it.
type spaceEntry struct {
	ID       uint64          `json:"id"`
	Revision uint64          `json:"revision"`
	Value    json.RawMessage `json:"value"`
	TTL      time.Duration   `json:"ttl"`
	Attempts int             `json:"attempts"`
}

// printEntries prints a list of entries as a table or, with --json, each entry as the gateway sent it.
func (a *app) printEntries(raw json.RawMessage) error {
	var list struct {
		Entries []json.RawMessage `json:"entries"`
		More    bool              `json:"more"`
	}
	if err := a.decode(raw, &list); err != nil {
		return err
	}
	if list.More {
		a.PrintNote("there are more: give a PATTERN, or a larger --limit")
	}

	if a.JSON {
		for _, e := range list.Entries {
			if err := a.PrintResult(string(e)); err != nil {
				return err
			}
		}
		return nil
	}

	rows := [][]string{{"ID", "REVISION", "EXPIRES IN", "CLAIMS", "VALUE"}}
	for _, raw := range list.Entries {
		var e spaceEntry
		if err := a.decode(raw, &e); err != nil {
			return err
		}
		expires := "-"
		if e.TTL > 0 {
			expires = max(e.TTL.Round(time.Second), time.Second).String()
		}
		rows = append(rows, []string{strconv.FormatUint(e.ID, 10), strconv.FormatUint(e.Revision, 10), expires, strconv.Itoa(e.Attempts), readableJSON(e.Value)})
	}
	return a.PrintTable(rows)
}

// watchEntries prints the matches and then their changes. After a lost connection it begins again. It
// waits for a space that does not exist, which looking must not create.
func (a *app) watchEntries(ctx context.Context, cl *client, name, path string) error {
	return a.watchWithReconnect(ctx, func(seen func()) error {
		for noted := false; ; noted = true {
			err := a.streamEntries(ctx, cl, path, seen)
			if !strings.Contains(err.Error(), fmt.Sprintf("there is no space %q", name)) {
				return err
			}

			seen()
			if !noted {
				a.PrintNote("distgear: there is no space %q yet; waiting until there is", name)
			}
			select {
			case <-time.After(reconnectDelay):
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		}
	})
}

// streamEntries prints the events of one connection, and returns why that has ended.
func (a *app) streamEntries(ctx context.Context, cl *client, path string, seen func()) error {
	printEvent := a.printEntries // the list is the first event
	for raw, err := range streamValues[json.RawMessage](ctx, cl, path, "entries", "change") {
		if err != nil {
			return err
		}
		seen()

		if err := printEvent(raw); err != nil {
			return err
		}
		printEvent = a.printSpaceChange
	}
	return command.Errorf(command.Unreachable, "the gateway at %s closed the stream", cl.base)
}

func (a *app) printSpaceChange(raw json.RawMessage) error {
	if a.JSON {
		return a.PrintResult(string(raw))
	}

	var c struct {
		Kind  string     `json:"kind"`
		Entry spaceEntry `json:"entry"`
	}
	if err := a.decode(raw, &c); err != nil {
		return err
	}
	return a.PrintResult(fmt.Sprintf("%s  %-9s  %d  %s", time.Now().Format(time.TimeOnly), c.Kind, c.Entry.ID, readableJSON(c.Entry.Value)))
}

// readableJSON returns compact JSON for a terminal. It undoes the escapes that Go adds for the sake of HTML.
func readableJSON(value json.RawMessage) string {
	plain := strings.NewReplacer(`\\`, `\\`, `\u003c`, "<", `\u003e`, ">", `\u0026`, "&") // the first pair skips an escaped backslash
	return show.Escape(plain.Replace(string(value)))
}
