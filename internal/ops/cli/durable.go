package cli

import (
	"encoding/json"
	"errors"
	"os/user"
	"strings"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/ops/cli/show"
)

func (a *app) runsApproveCmd() *cobra.Command {
	var yes, no bool
	var by, comment string
	var request int
	c := &cobra.Command{
		Use: "approve ID NAME --yes|--no", Args: cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if yes == no {
				return command.Errorf(command.Usage, "decide: --yes or --no")
			}

			body := map[string]any{"name": args[1], "approved": yes}
			if by == "" {
				if u, err := user.Current(); err == nil {
					by = u.Username
				}
			}
			if by != "" {
				body["by"] = by
			}
			if request != 0 {
				body["request"] = request
			}
			if comment != "" {
				body["reason"] = comment
			}
			return a.sendRunOperation(c.Context(), runPath(args[0])+"/approve", body, args[0])
		},
	}

	f := c.Flags()
	f.BoolVar(&yes, "yes", false, "approve")
	f.BoolVar(&no, "no", false, "refuse")
	f.IntVar(&request, "request", 0, "`number` of the request, if the run asks several times under NAME (default the first)")
	f.StringVar(&by, "by", "", "`name` of the person who decides (default the current user)")
	f.StringVar(&comment, "comment", "", "`reason` for the decision")
	return c
}

func (a *app) runsForkCmd() *cobra.Command {
	var as string
	c := &cobra.Command{
		Use: "fork ID STEP [JSON|-]", Args: cobra.RangeArgs(2, 3),
		RunE: func(c *cobra.Command, args []string) error {
			in, err := a.readInput(c.Context(), args[2:], "raised")
			if err != nil {
				return err
			}

			body := map[string]any{"from": args[1]}
			if in != nil {
				body["input"] = json.RawMessage(in)
			}
			if as != "" {
				body["id"] = as
			}

			cl, err := a.newClient()
			if err != nil {
				return err
			}
			var fork struct {
				Run string `json:"run"`
			}
			if err := cl.call(c.Context(), "POST", runPath(args[0])+"/fork", body, &fork); err != nil {
				return err
			}

			if a.JSON {
				b, err := json.Marshal(fork)
				if err != nil {
					return command.Errorf(command.Unknown, "%w", err)
				}
				return a.PrintResult(string(b))
			}
			return a.PrintResult(fork.Run)
		},
	}

	c.Flags().StringVar(&as, "id", "", "`ID` of the new run; the same ID starts it only once")
	return c
}

func (a *app) runsAdoptCmd() *cobra.Command {
	return &cobra.Command{
		Use: "adopt ID", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			err := a.sendRunOperation(c.Context(), runPath(args[0])+"/adopt", nil, args[0])
			e, ok := errors.AsType[*command.Error](err)
			if ok && strings.Contains(err.Error(), "parked again") && !strings.Contains(err.Error(), runlog.EffectsStand) { // that reason has its own advice
				return command.Errorf(e.Code, "%w\nstart a program that can continue it, such as the version that began it, and it resumes automatically; or end it with `distgear runs cancel %s`", err, show.ShellQuote(args[0]))
			}
			return err
		},
	}
}
