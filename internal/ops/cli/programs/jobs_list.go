package programs

// This file has the commands that describe jobs.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/distgear/distgear/internal/ops/cli/show"
	"github.com/distgear/distgear/internal/program/jobs"
	"github.com/distgear/distgear/internal/program/sshconn"
)

// A listedJob is the form of a job under --json.
type listedJob struct {
	Job string `json:"job"`

	jobs.Status
}

func (a *app) jobsCmd() *cobra.Command {
	var at []string
	c := &cobra.Command{
		Use: "jobs", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) (err error) {
			hosts := knownHosts()
			if runtime.GOOS == "linux" {
				hosts = append(hosts, sshconn.Here)
			}
			if len(at) > 0 {
				if hosts, err = sshconn.ParseHosts(strings.Join(at, "\n")); err != nil {
					return usageErrorf(c, "--at: %w", err)
				}
			}

			all, err := a.listJobs(c.Context(), hosts, len(at) == 0)
			if len(all) > 0 {
				return errors.Join(err, a.printJobs(all))
			}
			if err == nil {
				a.PrintNote("No jobs. Start one with `distgear run -at HOST`, or look on another host with --at.")
			}
			return err
		},
	}
	c.Flags().StringArrayVar(&at, "at", nil, "`machines` to look on (default this one, and those on which you have started a job from here)")
	c.AddCommand(a.jobsShowCmd(), a.jobsAddCmd(), a.jobsFetchCmd(), a.jobsStopCmd(), a.jobsRemoveCmd())
	return c
}

// listJobs returns the jobs of the hosts that answer, the oldest first, and an error for the other hosts.
func (a *app) listJobs(ctx context.Context, hosts []string, areRemembered bool) (all []listedJob, err error) {
	const atOnce = 8 // sshd drops some connections from the tenth on, and all may pass one jump host
	turns := make(chan struct{}, atOnce)
	found, faults := make([][]jobs.Status, len(hosts)), make([]error, len(hosts))

	var asking sync.WaitGroup
	template := a.jobHost("") // all hosts share its Progress
	for i, name := range hosts {
		turns <- struct{}{}
		asking.Go(func() {
			defer func() { <-turns }()
			host := template
			host.Name = name
			found[i], faults[i] = host.List(ctx)
		})
	}
	asking.Wait()

	for i, host := range hosts {
		if faults[i] != nil && areRemembered && host != sshconn.Here {
			faults[i] = fmt.Errorf("%w\n\tif the host is permanently gone, delete %s", faults[i], knownHostFile(host))
		}
		if faults[i] != nil {
			faults[i] = jobError(ctx, host, faults[i])
		}
		for _, s := range found[i] {
			all = append(all, listedJob{jobAddress{host, s.Name}.String(), s})
		}
	}

	// Hosts that share a folder list the same job. It is shown under the one that gets an answer from it.
	slices.SortStableFunc(all, func(x, y listedJob) int {
		if order := x.Started.Compare(y.Started); order != 0 {
			return order
		}
		return len(x.Cause) - len(y.Cause)
	})
	return slices.CompactFunc(all, func(x, y listedJob) bool { return x.ID == y.ID && x.Name == y.Name }), errors.Join(faults...)
}

func (a *app) printJobs(all []listedJob) error {
	if a.JSON {
		return a.printJobAsJSON(all...)
	}

	rows := [][]string{{"JOB", "STATE", "EXIT", "STARTED", "TIME", "REMARK"}}
	for _, j := range all {
		remark := j.Cause
		if remark == "" && j.Progress != nil {
			remark = j.Progress.Summary()
		}
		if len(j.Absent) > 0 {
			remark = strings.TrimPrefix(fmt.Sprintf("%s; absent hosts: %d", remark, len(j.Absent)), "; ")
		}
		rows = append(rows, []string{j.Job, string(j.State), j.exitCell(), j.startCell(), j.timeCell(), remark})
	}
	return a.PrintTable(rows)
}

func (a *app) printJobAsJSON(all ...listedJob) error {
	var lines strings.Builder
	for _, j := range all {
		if err := json.NewEncoder(&lines).Encode(j); err != nil {
			return err
		}
	}
	return a.PrintResult(lines.String())
}

func (j *listedJob) exitCell() string {
	if j.Exit == nil {
		return "-"
	}
	return strconv.Itoa(*j.Exit)
}

func (j *listedJob) startCell() string { return j.Started.Local().Format("2006-01-02 15:04") }

func (j *listedJob) timeCell() string {
	switch {
	case j.Exit != nil:
		return j.Ended.Sub(j.Started).Round(time.Second).String()
	case j.IsOver():
		return "-"
	}
	return max(time.Since(j.Started), 0).Round(time.Second).String() // the host's clock may be ahead
}

func (a *app) jobsShowCmd() *cobra.Command {
	c := a.eachJobCmd("show JOB", func(ctx context.Context, job jobAddress) error {
		s, err := a.jobHost(job.host).Status(ctx, job.name)
		if err != nil {
			return err
		}

		j := listedJob{job.String(), s}
		if a.JSON {
			return a.printJobAsJSON(j)
		}
		return a.PrintTable(j.details())
	})
	c.Args = cobra.ExactArgs(1)
	return c
}

func (j *listedJob) details() [][]string {
	var words []string
	for _, word := range j.Command {
		words = append(words, show.ShellQuote(word))
	}
	rows := [][]string{
		{"job", j.Job}, {"state", strings.TrimSuffix(string(j.State)+": "+j.Cause, ": ")}, {"exit code", j.exitCell()},
		{"command", strings.Join(words, " ")}, {"machine", j.Machine}, {"directory", j.Folder}, {"works in", j.Dir},
		{"started", j.startCell()}, {"time", j.timeCell()},
	}

	if j.Progress != nil {
		label := "progress"
		for _, line := range j.Progress.Lines(0) {
			rows, label = append(rows, []string{label, line}), ""
		}
	}
	for _, host := range slices.Sorted(maps.Keys(j.Absent)) {
		rows = append(rows, []string{"absent", host + ": " + j.Absent[host]})
	}
	return rows
}
