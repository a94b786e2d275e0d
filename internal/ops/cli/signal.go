package cli

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

// signalBody is the body of a request that signals a run.
type signalBody struct {
	Name  string          `json:"name"`
	Value json.RawMessage `json:"value,omitempty"`
	ID    string          `json:"id,omitempty"`
	Raise string          `json:"raise,omitempty"`
	Input json.RawMessage `json:"input,omitempty"`
}

func (a *app) runsSignalCmd() *cobra.Command {
	var body signalBody
	var lenient bool
	var input string
	var wait time.Duration
	c := &cobra.Command{
		Use: "signal ID NAME [JSON|-]", Args: cobra.RangeArgs(2, 3),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if wait < 0 || input != "" && body.Raise == "" {
				return command.Errorf(command.Usage, "--wait must not be negative, and --input needs --raise")
			}

			body.Name = args[1]
			if body.Value, err = a.readInput(c.Context(), args[2:], "sent"); err == nil && input != "" {
				body.Input, err = a.readInput(c.Context(), []string{input}, "sent")
			}
			if err != nil {
				return err
			}

			err = a.sendSignal(c.Context(), args[0], &body, lenient, wait)
			return adviseLenient(err, "nothing was sent; with --lenient, unknown fields are ignored")
		},
	}

	f := c.Flags()
	f.BoolVar(&lenient, "lenient", false, "ignore fields that the handler does not read")
	f.StringVar(&body.ID, "id", "", "`ID` of the signal; the same ID counts only once")
	f.Var((*durationFlag)(&wait), "wait", "wait for the run's reply for this `time`, and write it")
	f.StringVar(&body.Raise, "raise", "", "raise a run of this `event` unless the run is open")
	f.StringVar(&input, "input", "", "input of the run that --raise begins, as `JSON`")
	return c
}

// sendSignal sends a signal to a run. With a wait, it prints the reply.
func (a *app) sendSignal(ctx context.Context, id string, body *signalBody, lenient bool, wait time.Duration) error {
	q := url.Values{}
	if body.Value != nil || body.Input != nil {
		q.Set("strict", strconv.FormatBool(!lenient)) // as for raise
	}
	if wait > 0 {
		q.Set("wait", wait.String())
	}
	path := runPath(id) + "/signal"
	if len(q) > 0 {
		path += "?" + q.Encode()
	}
	if wait == 0 {
		return a.sendRunOperation(ctx, path, body, id)
	}

	cl, err := a.newClient()
	if err != nil {
		return err
	}
	encoded, err := json.Marshal(body)
	if err != nil {
		return command.Errorf(command.Usage, "%w", err)
	}

	reply, status, err := cl.raise(ctx, path, encoded)
	switch {
	case err != nil:
		return explainInterrupt(err, "the run may have the signal")
	case status == http.StatusAccepted:
		return command.Errorf(command.Unknown, "the run has the signal, and has not replied after %v: `distgear runs watch %s` shows the details", wait, show.ShellQuote(id))
	}
	return a.PrintResult(string(reply))
}
