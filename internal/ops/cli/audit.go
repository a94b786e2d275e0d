package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"
)

func (a *app) auditCmd() *cobra.Command {
	var limit, before int64
	var reads bool
	c := &cobra.Command{
		Use: "audit", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			cl, err := a.newClient()
			if err != nil {
				return err
			}

			var list struct {
				Records []json.RawMessage `json:"records"`
			}
			path := fmt.Sprintf("/v1/audit?limit=%d&before=%d", limit, cmp.Or(before, math.MaxInt64))
			if reads {
				path += "&of=reads"
			}
			if err := cl.call(c.Context(), "GET", path, nil, &list); err != nil {
				return err
			}

			if !a.JSON {
				return a.printAudit(list.Records, reads)
			}
			for _, raw := range list.Records {
				if err := a.PrintResult(string(raw)); err != nil {
					return err
				}
			}
			return nil
		},
	}

	c.Flags().Int64Var(&limit, "limit", 100, "list at most `n` records")
	c.Flags().Int64Var(&before, "before", 0, "list the records before this `number`")
	c.Flags().BoolVar(&reads, "reads", false, "list who has read values, instead of who has changed them")
	return c
}

func (a *app) printAudit(records []json.RawMessage, areReads bool) error {
	rows := [][]string{{"NUMBER", "AT", "WHO", "FROM", "REQUEST", "RUN", "STATUS", "REASON"}}
	for _, raw := range records {
		var r struct {
			Number, Status                                         int64
			At                                                     time.Time
			Who, Claimed, From, Method, Path, Subject, Run, Reason string
		}
		if err := a.decode(raw, &r); err != nil {
			return err
		}

		if r.Claimed != "" && r.Claimed != r.Who {
			r.Who += ", says " + r.Claimed
		}
		if r.Subject != "" {
			r.Path += " (" + r.Subject + ")"
		}
		status := "unknown"
		if r.Status != 0 {
			status = fmt.Sprint(r.Status)
		}
		rows = append(rows, []string{fmt.Sprint(r.Number), r.At.Local().Format(time.RFC3339), r.Who, r.From, r.Method + " " + r.Path, cmp.Or(r.Run, "-"), status, cmp.Or(r.Reason, "-")})
	}

	if areReads {
		for i := range rows {
			rows[i] = rows[i][:5] // a read has no run, status or reason
		}
	}
	return a.PrintTable(rows)
}
