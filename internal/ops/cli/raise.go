package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"net/http"
	"net/url"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/record"
)

func (a *app) raiseCmd() *cobra.Command {
	var async, lenient bool
	var id, key string
	var labels []string
	var timeout, delay time.Duration
	var debounce debounceFlags
	c := &cobra.Command{
		Use:  "raise EVENT [JSON|-]",
		Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			if delay < 0 || timeout < 0 {
				return command.Errorf(command.Usage, "--delay and --timeout must not be negative")
			}
			if err := debounce.check(c); err != nil {
				return err
			}
			if key == "" && c.Flags().Changed("key") {
				return command.Errorf(command.Usage, "--key is empty")
			}
			input, err := a.readInput(c.Context(), args[1:], "raised")
			if err != nil && !errors.Is(err, userjson.ErrEmpty) { // the event decides: it may take no input
				return err
			}

			cl, err := a.newClient()
			if err != nil {
				return err
			}
			r := raiseRequest{event: args[0], id: id, key: key, labels: labels, input: input, async: async, lenient: lenient, timeout: timeout, delay: delay, debounce: debounce}
			if id == "" { // an ID is needed to watch the run, and to name it if the response is lost
				r.id = "cli-" + strings.ToLower(rand.Text()[:16])
			}
			err = a.raise(c.Context(), cl, r)
			return adviseLenient(err, "nothing ran; with --lenient, unknown fields are ignored and missing input counts as null")
		},
	}

	f := c.Flags()
	f.BoolVar(&async, "async", false, "write the ID of the run instead of waiting")
	f.BoolVar(&lenient, "lenient", false, "ignore fields that the event does not have, and treat missing input as null")
	f.StringVar(&id, "id", "", "`ID` of the run; the same ID starts it only once")
	f.StringVar(&key, "key", "", "`key` of the run, such as its tenant; keys take turns, and limits may apply to each")
	f.StringArrayVar(&labels, "label", nil, "give a durable run the label `NAME=VALUE`; may be repeated")
	f.Var((*durationFlag)(&timeout), "timeout", "maximum `time` to wait for the result; the run continues")
	f.Var((*durationFlag)(&delay), "delay", "`time` to wait before the run begins")
	debounce.add(c)
	return c
}

// raiseRequest holds the arguments and flags of "raise".
type raiseRequest struct {
	event, id, key string
	labels         []string
	input          []byte
	async, lenient bool
	timeout, delay time.Duration
	debounce       debounceFlags
}

// raise raises an event once, prints its progress while waiting, and prints the result.
func (a *app) raise(ctx context.Context, cl *client, r raiseRequest) error {
	q := url.Values{"id": {r.id}, "label": r.labels}
	if r.key != "" {
		q.Set("key", r.key)
	}
	if r.async {
		q.Set("async", "true")
	} else if r.timeout > 0 {
		q.Set("wait", r.timeout.String())
	}
	q.Set("strict", strconv.FormatBool(!r.lenient)) // people make mistakes that programs do not
	if r.delay > 0 {
		q.Set("delay", r.delay.String())
	}
	r.debounce.setParams(q)

	flushProgress := func() {}
	if !r.async {
		wctx, stop := context.WithCancel(ctx)
		accepted, done := make(chan struct{}), make(chan struct{})
		go func() { a.printProgress(wctx, cl, r, accepted); close(done) }()
		flushProgress = func() { // lets the last progress lines precede the result
			close(accepted)
			late := time.AfterFunc(time.Second, stop)
			<-done
			late.Stop()
			stop()
		}
		defer func() { stop(); <-done }() // the goroutine writes to the command's streams
	}

	path := "/v1/events/" + url.PathEscape(r.event) + "?"
	out, status, err := cl.raise(ctx, path+q.Encode(), r.input)

	if err == nil && r.async && r.debounce.Key != "" {
		r.id = joinedRun(ctx, cl, r.id)
	}

	advice := "`distgear runs watch " + show.ShellQuote(r.id) + "` shows the details"
	switch e, _ := errors.AsType[*command.Error](err); {
	case errors.Is(err, context.Canceled):
		return command.Errorf(command.Unknown, "interrupted; the run continues: %s", advice)
	case e != nil && e.Code == command.Unknown:
		return command.Errorf(command.Unknown, "%w\n%s", err, advice)
	case e != nil && e.Code == command.Failed:
		flushProgress()
		return err
	case err != nil:
		return err
	case status == http.StatusAccepted && !r.async:
		return command.Errorf(command.Unknown, "not finished after %v; the run continues: %s", r.timeout, advice)
	case r.async && a.JSON: // not out, which is the result if the run has ended already
		out, _ = json.Marshal(map[string]string{"run": r.id})
		return a.PrintResult(string(out))
	case r.async:
		return a.PrintResult(r.id)
	}

	flushProgress()
	return a.PrintResult(cmp.Or(string(out), "null"))
}

// printProgress waits until a run exists, and prints its changes to standard error until it ends.
//
// The ID may belong to another run. If the record does not look like r, printProgress prints nothing
// until accepted is closed: only the handler's node can tell whether two inputs mean the same.
func (a *app) printProgress(ctx context.Context, cl *client, r raiseRequest, accepted <-chan struct{}) {
	id := record.RunID(r.id)
	records := func(yield func(record.Run, error) bool) {
		for rec, err := range runRecords(ctx, cl, id) {
			if err == nil && !r.resembles(rec) {
				select {
				case <-accepted:
				case <-ctx.Done():
					return
				}
			}
			if !yield(rec, err) {
				return
			}
		}
	}

	for ctx.Err() == nil {
		_, err := reportChanges(ctx, records, id, func(c show.Change) error {
			if a.JSON {
				b, _ := json.Marshal(c) // strings and numbers
				a.PrintNote("%s", b)
			} else {
				a.PrintNote("%s", c)
			}
			return nil
		})
		if e, ok := errors.AsType[*command.Error](err); !ok || e.Code != command.NeverRan {
			return // the run has ended, or the response to the raise will report the error
		}

		t := time.NewTimer(20 * time.Millisecond) // there is no such run yet
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
		}
	}
}

// resembles reports whether rec has the event of r and, as far as the record shows it, the input.
func (r raiseRequest) resembles(rec record.Run) bool {
	if rec.Event != r.event {
		return false
	}

	var recorded, sent any
	if json.Unmarshal(rec.Input, &recorded) != nil || recorded == "(large)" {
		return true
	}
	_ = json.Unmarshal(r.input, &sent) // no input is null
	return reflect.DeepEqual(recorded, sent)
}

// explainInterrupt replaces context.Canceled with an error that includes advice.
func explainInterrupt(err error, advice string) error {
	if !errors.Is(err, context.Canceled) {
		return err
	}
	return command.Errorf(command.Unknown, "interrupted: %s", advice)
}

// readInput returns the JSON in args[0], or on standard input for "-". It returns nil if args is
// empty, and userjson.ErrEmpty if the input is given but blank. verb, "raised" or "sent", is
// used in error messages.
func (a *app) readInput(ctx context.Context, args []string, verb string) ([]byte, error) {
	if len(args) == 0 {
		return nil, nil
	}

	b := []byte(args[0])
	if args[0] == "-" {
		var err error
		if b, err = readAll(ctx, io.LimitReader(a.In, 2*distgear.MaxPayload+4)); ctx.Err() != nil { // UTF-16 takes twice the bytes
			return nil, command.Errorf(command.NeverRan, "interrupted while reading the input: nothing was %s", verb)
		} else if err != nil {
			return nil, command.Errorf(command.Usage, "reading the input: %w", err)
		}
	}

	text, err := userjson.Text(b)
	switch {
	case len(b) > distgear.MaxPayload && (err != nil || len(text) > distgear.MaxPayload):
		return nil, command.Errorf(command.Usage, "the input is larger than %d bytes: pass large data by reference", distgear.MaxPayload)
	case errors.Is(err, userjson.ErrEmpty): // an empty file, or a variable that is not set
		return nil, command.Errorf(command.Usage, "the input is empty: nothing was %s (leave it out if there is none; null is a value): %w", verb, err)
	case err != nil:
		hint := ""
		if args[0] != "-" && strings.Contains(err.Error(), "double quotes") { // the shell may have removed them
			hint = ` (single quotes keep them in a shell: '"text"', '{"name": "text"}')`
		}
		return nil, command.Errorf(command.Usage, "the input is not valid JSON: %w%s", err, hint)
	}
	return text, nil
}

// readAll is like io.ReadAll, but returns when ctx ends. A read from a terminal cannot be
// interrupted.
func readAll(ctx context.Context, r io.Reader) (b []byte, err error) {
	done := make(chan struct{})
	var read []byte
	var failed error
	go func() { // if the read blocks, this goroutine lives until the process exits
		read, failed = io.ReadAll(r)
		close(done)
	}()

	select {
	case <-done:
		return read, failed
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// watchRun calls onChange for each change of a run, and returns the run's last record.
func (a *app) watchRun(ctx context.Context, cl *client, id record.RunID, onChange func(show.Change) error) (record.Run, error) {
	return reportChanges(ctx, runRecords(ctx, cl, id), id, onChange)
}

// runRecords streams the record of a run each time it changes.
func runRecords(ctx context.Context, cl *client, id record.RunID) iter.Seq2[record.Run, error] {
	return streamValues[record.Run](ctx, cl, "/v1/runs/"+url.PathEscape(string(id))+"/events", "run")
}

// reportChanges is watchRun for a given stream of records.
func reportChanges(ctx context.Context, records iter.Seq2[record.Run, error], id record.RunID, onChange func(show.Change) error) (record.Run, error) {
	var last record.Run
	for rec, err := range records {
		if err != nil {
			return last, err
		}
		for _, c := range show.Changes(last, rec) {
			if err := onChange(c); err != nil {
				return last, err
			}
		}
		last = rec
	}

	if ctx.Err() != nil {
		return last, context.Cause(ctx)
	}
	if !last.State.Final() {
		return last, command.Errorf(command.Unknown, "the gateway closed the stream before the run ended: keep following it with `distgear runs watch %s`", show.ShellQuote(string(id)))
	}
	return last, nil
}
