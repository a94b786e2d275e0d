package cli

// This file has `distgear state search` and `distgear state sizes`.

import (
	"cmp"
	"encoding/json"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

const (
	// matchesAtOnce is the most that one request asks for.
	matchesAtOnce = 1000

	// walkReportInterval is the time between two notes on the progress of a search or a count.
	walkReportInterval = 5 * time.Second
)

// stepThroughState sends one request of a search or of a count. The strings of the answer are not escaped.
func (a *app) stepThroughState(c *cobra.Command, name, route string, q url.Values, answer any) error {
	raw, err := a.callAboutState(c, "GET", name, route+"?"+q.Encode(), nil)
	if err == nil && json.Unmarshal(raw, answer) != nil {
		return a.decode(raw, answer) // for its error
	}
	return err
}

// newWalkReporter returns a function that now and then says how many values the hub has read.
func (a *app) newWalkReporter() func(values uint64) {
	last := time.Now()
	return func(values uint64) {
		if time.Since(last) >= walkReportInterval {
			last = time.Now()
			a.PrintNote("%d values so far", values)
		}
	}
}

func (a *app) stateSearchCmd() *cobra.Command {
	var limit int
	var after string
	c := &cobra.Command{
		Use: "search NAME TEXT [PATH]", Args: cobra.RangeArgs(2, 3),
		RunE: func(c *cobra.Command, args []string) error {
			if limit < 0 {
				return command.Errorf(command.Usage, "--limit is negative; 0 lists all matches")
			}

			report, found := a.newWalkReporter(), 0
			for q := (url.Values{"text": {args[1]}, "path": args[2:], "after": {after}}); ; {
				var step status.StateMatches
				q.Set("limit", strconv.Itoa(min(cmp.Or(max(limit-found, 0), matchesAtOnce), matchesAtOnce)))
				if err := a.stepThroughState(c, args[0], "/search", q, &step); err != nil {
					return err
				}
				if err := a.printMatches(step.Matches); err != nil {
					return err
				}

				if found += len(step.Matches); step.Next == "" || limit > 0 && found >= limit {
					return a.endSearch(&step, found)
				}
				q.Set("after", step.Next)
				report(step.Searched)
			}
		},
	}

	c.Flags().IntVar(&limit, "limit", 100, "stop after this `number` of matches; 0 lists all")
	c.Flags().StringVar(&after, "after", "", "continue the search from this `cursor`, from an earlier search")
	return c
}

func (a *app) printMatches(matches []status.StateMatch) error {
	for _, m := range matches {
		line := show.Escape(m.Path)
		if a.JSON {
			encoded, _ := json.Marshal(m) // strings
			line = string(encoded)
		} else if m.In == status.InValue {
			line += "\t" + show.OneLine(m.Text)
		}

		if err := a.PrintResult(line); err != nil {
			return err
		}
	}
	return nil
}

// endSearch says whether the search is complete. Only one that has given up by itself is an error.
func (a *app) endSearch(last *status.StateMatches, found int) error {
	if last.HasHidden {
		a.PrintNote("hidden values are not searched")
	}

	switch {
	case last.Complete:
		a.PrintNote("the search is complete (matches: %d, values: %d)", found, last.Searched)
	case last.Next != "":
		a.PrintNote("there may be more: give a larger --limit, or continue with --after %s", show.ShellQuote(show.Escape(last.Next)))
	default:
		return command.Errorf(command.Failed, "the search is not complete: some values lie too deep, as at the end of a long chain of pointers; "+
			"`distgear state export` has them all")
	}
	return nil
}

func (a *app) stateSizesCmd() *cobra.Command {
	var limit int
	var isExact bool
	c := &cobra.Command{
		Use: "sizes NAME [PATH]", Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			report := a.newWalkReporter()
			for q := (url.Values{"path": args[1:], "limit": {strconv.Itoa(limit)}, "exact": {strconv.FormatBool(isExact)}}); ; {
				var sizes status.StateSizes
				if err := a.stepThroughState(c, args[0], "/sizes", q, &sizes); err != nil {
					return err
				}
				if sizes.Next == "" {
					return a.printSizes(&sizes, isExact)
				}
				q.Set("after", sizes.Next)
				report(sizes.Counted)
			}
		},
	}

	c.Flags().IntVar(&limit, "limit", 30, "maximum `number` of fields to list")
	c.Flags().BoolVar(&isExact, "exact", false, "read every value, in many steps, and take no samples")
	return c
}

func (a *app) printSizes(sizes *status.StateSizes, isExact bool) error {
	if err := printItems(a, sizes.Fields, sizeRows); err != nil || len(sizes.Fields) == 0 {
		return err
	}

	if whole := sizes.Fields[0]; !isExact && (whole.IsSampled || whole.IsPartial) {
		a.PrintNote("these are estimates from %d values; --exact reads all, and counts each shared object once", sizes.Counted)
	}
	if sizes.HasHidden {
		a.PrintNote("hidden values are not counted")
	}
	if sizes.IsRounded {
		a.PrintNote("without the right look, sizes are rounded up to whole KiB")
	}
	if sizes.More {
		a.PrintNote("there are smaller fields: give a larger --limit")
	}
	return nil
}

func sizeRows(fields []status.FieldSize) [][]string {
	rows := [][]string{{"FIELD", "SIZE", "ENTRIES", "TYPE"}}
	for _, f := range fields {
		rows = append(rows, []string{show.OneLine(cmp.Or(f.Path, "(all)")), describeSize(&f), numberOrDash(f.Entries), show.OneLine(cmp.Or(f.Type, "-"))})
	}
	return rows
}

func describeSize(f *status.FieldSize) string {
	size := bytesize.Format(int64(f.Bytes))
	if f.IsSampled {
		size = "about " + size
	}

	switch {
	case f.IsHidden && f.Bytes == 0:
		return "hidden"
	case f.IsPartial:
		size += " or more"
	}
	if f.MayOverlap {
		size += ", may overlap"
	}
	return size
}
