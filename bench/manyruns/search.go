package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/record"
)

const (
	pageOfRuns    = 100 // a first page, as the console and the command line show it
	searchRepeats = 5
	failedEvery   = 100_003 // so failed runs are rare
	customers     = 99_991
)

// A searchCase is a query, and how many of so many ended orders match it.
type searchCase struct {
	name    string
	query   record.Query
	matches func(ended int) int
}

func searchCases() []searchCase {
	label := func(name, value string) map[string]string { return map[string]string{name: value} }
	every := func(n int) func(int) int { return func(ended int) int { return (ended + n - 1) / n } }
	failed := []record.RunState{record.Failed}

	return []searchCase{
		{"a label that only the oldest run has", record.Query{Labels: label("order", newOrder(0).id())}, func(int) int { return 1 }},
		{"a label that no run has", record.Query{Labels: label("customer", "nobody")}, func(int) int { return 0 }},
		{"a label of one run in 100 000", record.Query{Labels: label("customer", newOrder(0).Customer)}, every(customers)},
		{"a label of 100 runs that are spread evenly", record.Query{Labels: label("sample", "yes")}, func(ended int) int { return ended }},
		{"a label that every run has", record.Query{Labels: label("shop", "tea")}, every(1)},
		{"that label, and a state of one run in 100 000", record.Query{Labels: label("shop", "tea"), States: failed}, every(failedEvery)},
		{"a time before all runs", record.Query{Before: time.Now().AddDate(0, 0, -30)}, func(int) int { return 0 }},
	}
}

// measureSearch fills a hub with ended runs that have three labels each, and measures the first page of some
// searches. Then it retries many failed runs.
func measureSearch(o options, out io.Writer) error {
	dir, err := os.MkdirTemp(o.dir, "manyruns-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	spec := proc.Spec{Row: "search", Side: "distgear", Window: o.patience, Profile: o.profile, Dir: dir}
	hub, err := startHub(spec, "search")
	if err != nil {
		return err
	}
	defer kill(hub)
	node, err := startNode(spec, "searcher", hub)
	if err != nil {
		return err
	}
	defer node.Stop()

	if _, err := node.AskWithin(fmt.Sprint("fill ", o.ended), longAnswer); err != nil {
		return err
	}
	fmt.Fprintf(out, "| first page among %d ended runs | runs | median | slowest |\n|---|--:|--:|--:|\n", o.ended)
	for i, c := range searchCases() {
		r, err := node.AskWithin(fmt.Sprint("search ", i, " ", o.ended), longAnswer)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		fmt.Fprintf(out, "| %s | %.0f | %.1f ms | %.1f ms |\n", c.name, r.Values["runs"], r.Values["median"], r.Values["slowest"])
	}

	if o.repaired == 0 {
		return nil
	}
	r, err := node.AskWithin(fmt.Sprint("repair ", o.ended, " ", o.repaired), longAnswer)
	if err == nil {
		fmt.Fprintf(out, "| one repair that finds and retries further failed runs | %d | %.1f s | |\n", o.repaired, r.Values["seconds"])
	}
	return err
}

// A searcher is the node of measureSearch.
type searcher struct {
	spec   proc.Spec
	node   *distgear.Node
	placed *distgear.Event[order, string]
	outage atomic.Bool // all orders fail
}

func searcherRole(sp proc.Spec) (_ *proc.Role, err error) {
	s := &searcher{spec: sp}
	s.placed = &distgear.Event[order, string]{Name: "order", Durable: true, On: func(_ context.Context, _ *distgear.Run, o order) (string, error) {
		if s.outage.Load() || o.Number%failedEvery == 0 {
			return "", errors.New("the card is refused")
		}
		return usualReceipt(o), nil
	}}

	s.node, err = distgear.Join(context.Background(), distgear.Config{Hub: sp.URL, Handlers: []distgear.Handler{s.placed}})
	if err != nil {
		return nil, err
	}
	return nodeRole(s.node, answers{"fill": s.fill, "search": s.search, "repair": s.repair}), nil
}

// placeAll raises the orders from first to before end, and waits for their ends.
func (s *searcher) placeAll(first, end int, shop string) error {
	return forEach("runs have ended", first, end, s.spec.Window, func(ctx context.Context, i int) error {
		o := newOrder(i)
		labels := []distgear.RaiseOption{distgear.Label("order", o.id()), distgear.Label("customer", o.Customer), distgear.Label("shop", shop)}
		if first == 0 && i%max(end/pageOfRuns, 1) == 0 { // the worst case at any size: each run of a page is in another block
			labels = append(labels, distgear.Label("sample", "yes"))
		}

		f, err := s.placed.Raise(ctx, s.node, o, labels...)
		if err == nil {
			_, _ = f.Wait(ctx) // some fail
			err = ctx.Err()
		}
		return err
	})
}

func (s *searcher) fill(arg string) (proc.Reply, error) {
	ended, err := strconv.Atoi(strings.TrimSpace(arg))
	if err != nil {
		return proc.Reply{}, err
	}
	return proc.Reply{}, s.placeAll(0, ended, "tea")
}

// search measures a searchCase, and checks the number of its runs. Its argument is "CASE ENDED".
func (s *searcher) search(arg string) (proc.Reply, error) {
	var number, ended int
	if _, err := fmt.Sscan(arg, &number, &ended); err != nil {
		return proc.Reply{}, err
	}
	c := searchCases()[number]
	want := min(c.matches(ended), pageOfRuns)

	var times []float64
	for range searchRepeats {
		time.Sleep(s.spec.Window / 60) // the hub rests after a query, nine times as long as that took
		began, found := time.Now(), 0
		for _, err := range s.node.SearchRuns(context.Background(), c.query) {
			if err != nil {
				return proc.Reply{}, err
			}
			if found++; found == pageOfRuns {
				break
			}
		}

		if found != want {
			return proc.Reply{}, fmt.Errorf("%d runs were found, and %d match", found, want)
		}
		times = append(times, time.Since(began).Seconds()*1000)
	}

	slices.Sort(times)
	return proc.Reply{Values: map[string]float64{"runs": float64(want), "median": times[len(times)/2], "slowest": slices.Max(times)}}, nil
}

// repair lets further orders fail, and measures their retry. Its argument is "ENDED FAILED".
func (s *searcher) repair(arg string) (proc.Reply, error) {
	var ended, failed int
	if _, err := fmt.Sscan(arg, &ended, &failed); err != nil {
		return proc.Reply{}, err
	}
	s.outage.Store(true)
	if err := s.placeAll(ended, ended+failed, "coffee"); err != nil {
		return proc.Reply{}, err
	}
	s.outage.Store(false)

	began := time.Now()
	q := record.Query{Labels: map[string]string{"shop": "coffee"}, States: []record.RunState{record.Failed}}
	sum, err := s.node.RepairRuns(context.Background(), record.Repair{Action: record.RepairRetry, Query: q, Reason: "the outage is over"}, nil)
	if err == nil && sum.Done != failed {
		err = fmt.Errorf("of %d failed runs: %+v", failed, sum)
	}
	return proc.Reply{Values: map[string]float64{"seconds": time.Since(began).Seconds()}}, err
}
