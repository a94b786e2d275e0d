package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

// maxBoardCell is the number of characters of a value or an error in a table. --json has all.
const maxBoardCell = 80

type listedBoard struct {
	Name   string            `json:"name"`
	Status blackboard.Status `json:"status"`
}

func boardPath(name string) string { return "/v1/boards/" + url.PathEscape(name) }

func (a *app) boardsCmd() *cobra.Command {
	c := a.listCmd("boards", func(f *listResponse) [][]string {
		rows := [][]string{{"NAME", "STATE", "STEPS", "HYPOTHESES", "OFFERS", "RUNNING", "FAILED", "WORKERS", "CONTROLLER"}}
		for _, b := range f.Boards {
			s := &b.Status
			row := []string{b.Name, string(s.State)}
			for _, count := range []int{s.Steps, s.Hypotheses, s.Offers, s.Running, s.Failed, s.Workers} {
				row = append(row, strconv.Itoa(count))
			}
			rows = append(rows, append(row, cmp.Or(string(s.Controller), "-")))
		}
		return rows
	})

	c.AddCommand(
		a.boardsShowCmd(), a.boardsTraceCmd(), a.boardsWhyCmd(),
		a.boardOrderCmd("pause", "paused: resume it with `distgear boards resume %s`"),
		a.boardOrderCmd("step", "the best offer may run: `distgear boards show %s` shows what it does"),
		a.boardOrderCmd("resume", "resumed %s"),
		a.boardOrderCmd("stop", "stopped: resume it with `distgear boards resume %s`"),
	)
	return c
}

func (a *app) boardOrderCmd(verb, note string) *cobra.Command {
	var body struct {
		Reason string `json:"reason,omitempty"`
	}
	c := &cobra.Command{
		Use: verb + " NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			var raw json.RawMessage
			if err := cl.call(c.Context(), "POST", boardPath(args[0])+"/"+verb, body, &raw); err != nil {
				return err
			}
			return a.printBoardOrder(raw, args[0], verb, note)
		},
	}

	if verb == "stop" {
		c.Flags().StringVar(&body.Reason, "reason", "", "`reason` to record in the board's status and trace")
	}
	return c
}

// printBoardOrder says what follows from an order that is stored. note is its usual effect.
func (a *app) printBoardOrder(raw json.RawMessage, name, verb, note string) error {
	if a.JSON {
		return a.PrintResult(string(raw))
	}

	var answer struct {
		Found blackboard.Status `json:"found"`
	}
	if err := a.decode(raw, &answer); err != nil {
		return err
	}

	switch s := answer.Found; {
	case s.Controller == "":
		note = "stored, but no node runs %s: the order waits until a program calls Run or Serve"
	case verb == "step" && s.State == blackboard.StateStopped && s.Pending == 0:
		note = "stored, but no offer runs while the board is stopped: resume it with `distgear boards resume %s`"
	}
	a.PrintNote(note, show.ShellQuote(name)) // users paste the note's commands into a shell
	return nil
}

func (a *app) boardsShowCmd() *cobra.Command {
	var watch bool
	var limit int
	c := &cobra.Command{
		Use: "show NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			path := boardPath(args[0]) + "?limit=" + strconv.Itoa(limit)
			if watch {
				return a.watchList(c.Context(), cl, path, "board", func(raw json.RawMessage) error {
					if !a.JSON && command.IsTerminal(a.Out) && !command.IsDumbTerminal() {
						_, _ = fmt.Fprint(a.Out, "\x1b[H\x1b[2J") // clears the screen; printBoard reports a failure to write
					}
					return a.printBoard(raw)
				})
			}

			var raw json.RawMessage
			if err := cl.call(c.Context(), "GET", path, nil, &raw); err != nil {
				return err
			}
			return a.printBoard(raw)
		},
	}

	c.Flags().BoolVarP(&watch, "watch", "w", false, "show the board again whenever it changes")
	c.Flags().IntVar(&limit, "limit", 8, "maximum `number` of levels, of hypotheses at a level, of offers and of records")
	return c
}

func (a *app) printBoard(raw json.RawMessage) error {
	if a.JSON {
		return a.PrintResult(string(raw))
	}

	var s blackboard.Snapshot
	if err := a.decode(raw, &s); err != nil {
		return err
	}

	hypotheses := [][]string{{}, {"LEVEL", "ID", "BELIEF", "KEY", "PLACE", "SOURCE", "RESTS ON", "VALUE"}}
	for _, level := range s.Levels {
		for _, h := range level.Best {
			var support []string
			for _, id := range h.Support {
				support = append(support, id.String())
			}
			hypotheses = append(hypotheses, []string{
				level.Name, h.ID.String(), formatRating(h.Belief), boardCell(h.Key), formatPlace(h.Place),
				boardCell(h.Source), boardCell(joinFirstFew(support, len(support))), formatBoardValue(h.Value),
			})
		}
		if more := level.Count - len(level.Best); more > 0 {
			hypotheses = append(hypotheses, []string{level.Name, fmt.Sprintf("+%d", more), "", "", "", "", "", ""})
		}
	}

	agenda := [][]string{{}, {"STEP", "SOURCE", "EVENT", "RATING", "PRIORITY", "STATE"}}
	for _, o := range s.Agenda {
		agenda = append(agenda, []string{fmt.Sprint(o.Step), o.Source, describeEvent(&o.Event), formatRating(o.Rating), formatRating(o.Priority), offerState(&o)})
	}

	trace := [][]string{{}, {traceHeading()}}
	for i := range s.Trace {
		trace = append(trace, []string{traceLine(&s.Trace[i])})
	}

	for _, table := range [][][]string{statusRows(&s), hypotheses, agenda, trace} {
		if err := a.PrintTable(table); err != nil {
			return err
		}
	}
	return nil
}

func statusRows(board *blackboard.Snapshot) [][]string {
	s := &board.Status
	state := string(s.State)
	if s.Reason != "" {
		state += ": " + s.Reason
	}
	if s.Pending > 0 {
		state += fmt.Sprintf("; steps and orders that wait for the controller: %d", s.Pending)
	}

	nodes := "none runs it"
	if s.Controller != "" {
		nodes = fmt.Sprintf("%s controls; workers: %d", s.Controller, s.Workers)
	}

	rows := [][]string{
		{"board", board.Name}, {"state", state}, {"nodes", nodes},
		{"steps", fmt.Sprintf("%d in %v; overtaken: %d", s.Steps, s.Elapsed.Round(time.Millisecond), s.Overtaken)},
		{"offers", fmt.Sprintf("%d; running: %d, failed: %d", s.Offers, s.Running, s.Failed)},
	}
	if s.Failure != "" {
		rows = append(rows, []string{"failure", boardCell(s.Failure)})
	}
	return rows
}

func offerState(o *blackboard.Offer) string {
	switch {
	case o.Node != "":
		return "runs on " + string(o.Node)
	case o.Failure != "":
		return "failed: " + boardCell(o.Failure)
	case o.Priority > 0:
		return "ready"
	}
	return "waits"
}

func (a *app) boardsTraceCmd() *cobra.Command {
	var watch bool
	var after uint64
	c := &cobra.Command{
		Use: "trace NAME", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			p := tracePrinter{app: a, last: after}
			path := func() string { return fmt.Sprintf("%s/trace?after=%d", boardPath(args[0]), p.last) }
			if watch {
				return a.watchWithReconnect(c.Context(), func(seen func()) error { return p.printStream(c.Context(), cl, path(), seen) })
			}

			for more := true; more && err == nil; {
				more, err = p.printPage(c.Context(), cl, path())
			}
			return err
		},
	}

	c.Flags().BoolVarP(&watch, "watch", "w", false, "keep running, and write each new record")
	c.Flags().Uint64Var(&after, "after", 0, "only records after this `number`")
	return c
}

func (a *app) boardsWhyCmd() *cobra.Command {
	return &cobra.Command{
		Use: "why NAME ID", Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			p := tracePrinter{app: a}
			_, err = p.printPage(c.Context(), cl, boardPath(args[0])+"/why/"+url.PathEscape(args[1]))
			return err
		},
	}
}

// A tracePrinter prints records as they come, below one heading.
type tracePrinter struct {
	app   *app
	last  uint64 // the Seq of the last record
	begun bool
}

func (p *tracePrinter) printPage(ctx context.Context, cl *client, path string) (more bool, err error) {
	var page struct {
		Records []json.RawMessage `json:"records"`
		More    bool              `json:"more"`
	}
	err = cl.call(ctx, "GET", path, nil, &page)
	for i := 0; i < len(page.Records) && err == nil; i++ {
		err = p.printRecord(page.Records[i])
	}
	return page.More, err
}

func (p *tracePrinter) printStream(ctx context.Context, cl *client, path string, seen func()) error {
	for raw, err := range streamValues[json.RawMessage](ctx, cl, path, "record") {
		if err != nil {
			return err
		}
		seen()

		if err := p.printRecord(raw); err != nil {
			return err
		}
	}
	return command.Errorf(command.Unreachable, "the gateway at %s closed the stream", cl.base)
}

func (p *tracePrinter) printRecord(raw json.RawMessage) error {
	var r blackboard.Record
	if err := p.app.decode(raw, &r); err != nil {
		return err
	}

	text := show.OneLine(traceLine(&r))
	switch {
	case p.app.JSON:
		text = string(raw)
	case !p.begun:
		text = traceHeading() + "\n" + text
	}
	p.last, p.begun = r.Seq, true
	return p.app.PrintResult(text)
}

// traceFormat has fixed widths, because later records are not known yet.
const traceFormat = "%-7v %-12s %-6v %-14s %-11s %s"

func traceHeading() string {
	return fmt.Sprintf(traceFormat, "RECORD", "TIME", "STEP", "SOURCE", "WHAT", "DETAILS")
}

func traceLine(r *blackboard.Record) string {
	var details []string
	if h := r.Hypothesis; h != nil {
		details = append(details, describeHypothesis(h.Level, h.ID, h.Key), "belief "+formatRating(h.Belief), formatBoardValue(h.Value))
	}
	if r.Event.Seq != 0 {
		details = append(details, fmt.Sprintf("for %s (record %d)", describeEvent(&r.Event), r.Event.Seq))
	}
	if r.Event.Seq != 0 && r.Source != "" {
		details = append(details, "rated "+formatRating(r.Rating))
	}
	if r.Priority != r.Rating {
		details = append(details, "priority "+formatRating(r.Priority))
	}
	if r.Hypothesis == nil && r.Node != "" {
		details = append(details, "on "+string(r.Node))
	}
	if r.Note != "" {
		details = append(details, boardCell(r.Note))
	}

	step := "-"
	if r.Step != 0 {
		step = fmt.Sprint(r.Step)
	}
	return fmt.Sprintf(traceFormat, r.Seq, r.Time.Local().Format("15:04:05.000"), step, boardCell(r.Source), r.Kind, strings.Join(details, ", "))
}

func describeEvent(e *blackboard.Event) string {
	return describeHypothesis(e.Level, e.ID, e.Key) + " " + string(e.Kind)
}

func describeHypothesis(level string, id blackboard.ID, key string) string {
	if key == "" {
		return fmt.Sprintf("%s %v", level, id)
	}
	return fmt.Sprintf("%s %v [%s]", level, id, boardCell(key))
}

func formatRating(x float64) string { return strconv.FormatFloat(x, 'g', 4, 64) }

func formatPlace(place blackboard.Place) string {
	parts := make([]string, len(place))
	for i, in := range place {
		if parts[i] = fmt.Sprint(in.From); in.To != in.From {
			parts[i] += fmt.Sprint("..", in.To)
		}
	}
	return boardCell(strings.Join(parts, ","))
}

// formatBoardValue escapes a value, which app.decode leaves as it is.
func formatBoardValue(value json.RawMessage) string { return boardCell(show.Escape(string(value))) }

// boardCell returns the beginning of a text's first line, or "-" for an empty text.
func boardCell(text string) string {
	line, _, cut := strings.Cut(text, "\n")
	if runes := []rune(line); len(runes) > maxBoardCell {
		line, cut = string(runes[:maxBoardCell]), true
	}
	if cut {
		line += "…"
	}
	return cmp.Or(line, "-")
}
