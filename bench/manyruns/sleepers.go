package main

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
)

// A subscription has an input of inputBytes, and makes sleeperSteps steps before it sleeps. Each step returns
// resultBytes.
const (
	inputBytes   = 2 << 10
	resultBytes  = 100
	sleeperSteps = 10

	awake         = 4096 // subscriptions that are raised and do not sleep yet
	checkoutEvery = 20 * time.Millisecond
)

// measureSleepers fills a hub with o.base sleeping subscriptions, and another with o.sleepers. Those of the second
// all wake at one moment, while checkouts go on.
func measureSleepers(o options, out io.Writer) error {
	sleep := o.sleep
	if o.base < o.sleepers {
		took, err := runSleepers(o, out, o.base, 0)
		if err != nil {
			return err
		}
		if sleep == 0 { // all must be asleep, and the hub restarted, before they wake
			sleep = time.Duration(1.5*float64(took)*float64(o.sleepers)/float64(o.base)) + 2*o.settle + time.Minute
		}
	}
	if sleep == 0 {
		return errors.New("-sleep is needed unless -base is less than -sleepers")
	}

	_, err := runSleepers(o, out, o.sleepers, sleep)
	return err
}

// runSleepers measures one hub, and returns how long it took to fill. With a sleep of 0, the subscriptions do not wake.
func runSleepers(o options, out io.Writer, count int, sleep time.Duration) (took time.Duration, err error) {
	dir, err := os.MkdirTemp(o.dir, "manyruns-")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)

	t := &sleepersTrial{options: o, out: out, spec: proc.Spec{Row: "sleepers", Side: "distgear", Dir: dir, Count: count, Window: o.patience, Profile: o.profile}}
	defer t.stop()
	wake := time.Now().Add(sleep)
	if sleep == 0 {
		wake = wake.AddDate(0, 1, 0)
	}

	if took, err = t.fill(wake); err != nil {
		return 0, err
	}
	if err = t.restart(); err != nil || sleep == 0 {
		return took, err
	}
	return took, t.wake(wake)
}

type sleepersTrial struct {
	options
	out       io.Writer
	spec      proc.Spec
	hub, node *proc.Child
}

func (t *sleepersTrial) start(phase string) (err error) {
	if t.hub, err = startHub(t.spec, phase); err == nil {
		t.node, err = startNode(t.spec, "subscriber", t.hub)
	}
	return err
}

func (t *sleepersTrial) stop() {
	for _, c := range []*proc.Child{t.hub, t.node} {
		if c != nil {
			kill(c)
		}
	}
	t.hub, t.node = nil, nil
}

func (t *sleepersTrial) fill(wake time.Time) (time.Duration, error) {
	if err := t.start("fill"); err != nil {
		return 0, err
	}

	began := time.Now()
	if _, err := t.node.AskWithin(fmt.Sprint("fill ", wake.UnixMilli()), longAnswer); err != nil {
		return 0, err
	}
	took := time.Since(began)
	return took, t.report("fill   ", took)
}

// restart kills the hub, and measures until a new one has run a checkout.
func (t *sleepersTrial) restart() error {
	t.node.Stop() // the new hub would lease runs to a killed node until that is lost
	t.node = nil
	t.stop()
	began := time.Now()
	if err := t.start("restart"); err != nil {
		return err
	}
	if _, err := t.node.Ask("checkout"); err != nil {
		return err
	}
	return t.report("restart", time.Since(began))
}

// report ends a phase. It prints its time, and the hub's resident memory. The peak is that since the hub's start.
func (t *sleepersTrial) report(phase string, took time.Duration) error {
	_, phaseErr := t.hub.Ask("phase")
	time.Sleep(t.settle)

	resident, peak, err := residentMemory(t.hub)
	disk, diskErr := diskUsage(t.spec.Dir)
	fmt.Fprintf(t.out, "%d sleepers  %s  %.2f s; hub: peak %.1f MiB; settled %.1f MiB; log: %.1f MiB\n", t.spec.Count, phase, took.Seconds(), peak, resident, disk)
	return errors.Join(phaseErr, err, diskErr)
}

// wake measures the latency of checkouts from the moment at which all subscriptions wake until the last has ended.
func (t *sleepersTrial) wake(at time.Time) error {
	if late := time.Since(at); late > 0 {
		return fmt.Errorf("the subscriptions woke %v too early: raise -sleep", late)
	}
	buyer, err := startNode(t.spec, "buyer", t.hub)
	if err != nil {
		return err
	}
	defer kill(buyer)

	time.Sleep(time.Until(at))
	_, phaseErr := t.hub.Ask("phase wake")
	_, beginErr := buyer.Ask("begin")
	_, err = t.node.AskWithin("await", longAnswer)
	took := time.Since(at)
	if err = errors.Join(phaseErr, beginErr, err); err != nil {
		return err
	}

	r, err := buyer.Ask("end")
	if err != nil {
		return err
	}
	fmt.Fprintf(t.out, "%d sleepers  checkouts  median %.3f s; 99th percentile %.3f s; slowest %.3f s\n", t.spec.Count, r.Values["median"], r.Values["p99"], r.Values["slowest"])
	return t.report("wake   ", took)
}

// A subscription is the input of a sleeping run.
type subscription struct {
	Number int
	Text   string
	Wake   time.Time
}

// randomText returns size hexadecimal digits, which follow from two numbers.
func randomText(size, a, b int) string {
	rng, raw := rand.NewPCG(uint64(a), uint64(b)), make([]byte, size/2)
	for i := range raw {
		raw[i] = byte(rng.Uint64())
	}
	return hex.EncodeToString(raw)
}

// A subscriber is the node that handles subscriptions and checkouts.
type subscriber struct {
	bill                *distgear.Action[[2]int, string]
	slept, renewed      orderSet
	asleep, ended, bad  atomic.Int64
	subscribe, checkout *distgear.Event[subscription, int]
}

func subscriberRole(sp proc.Spec) (*proc.Role, error) {
	s := &subscriber{slept: newOrderSet(sp.Count), renewed: newOrderSet(sp.Count)}
	s.bill = &distgear.Action[[2]int, string]{Name: "bill", Idempotent: true, Do: func(_ context.Context, in [2]int) (string, error) {
		return randomText(resultBytes, in[0], in[1]), nil
	}}
	s.subscribe = &distgear.Event[subscription, int]{Name: "subscription", Durable: true, On: s.handleSubscription}
	s.checkout = &distgear.Event[subscription, int]{Name: "checkout", Durable: true, On: func(ctx context.Context, r *distgear.Run, in subscription) (int, error) {
		return 0, s.step(ctx, r, in, 0)
	}}

	n, err := distgear.Join(context.Background(), distgear.Config{Hub: sp.URL, Handlers: []distgear.Handler{s.bill, s.subscribe, s.checkout}})
	if err != nil {
		return nil, err
	}

	fill := func(wakeMilli string) (proc.Reply, error) {
		wake, err := strconv.ParseInt(wakeMilli, 10, 64)
		if err == nil {
			err = s.fill(n, sp, time.UnixMilli(wake))
		}
		return proc.Reply{}, err
	}
	awaitAll := func(string) (proc.Reply, error) {
		err := await(context.Background(), "subscriptions have ended", &s.ended, sp.Count, sp.Window)
		if bad := s.bad.Load(); bad > 0 {
			err = fmt.Errorf("%d subscriptions had a wrong input or journal", bad)
		}
		return proc.Reply{}, err
	}
	checkOut := func(string) (proc.Reply, error) { return proc.Reply{}, runCheckout(n) }
	return nodeRole(n, answers{"fill": fill, "await": awaitAll, "checkout": checkOut}), nil
}

func (s *subscriber) fill(n *distgear.Node, sp proc.Spec, wake time.Time) error {
	err := forEach("subscriptions are raised", 0, sp.Count, sp.Window, func(ctx context.Context, i int) error {
		for int64(i)-s.asleep.Load() > awake && ctx.Err() == nil { // customers do not all arrive at once
			time.Sleep(100 * time.Millisecond)
		}
		if time.Now().After(wake) {
			return fmt.Errorf("only %d subscriptions slept before the first woke: raise -sleep", s.asleep.Load())
		}
		in := subscription{Number: i, Text: randomText(inputBytes, i, -1), Wake: wake}
		_, err := s.subscribe.Raise(ctx, n, in, distgear.ID(newOrder(i).id()))
		return err
	})
	if err != nil {
		return err
	}
	return await(context.Background(), "subscriptions sleep", &s.asleep, sp.Count, sp.Window)
}

func (s *subscriber) handleSubscription(ctx context.Context, r *distgear.Run, in subscription) (int, error) {
	if err := s.firstSteps(ctx, r, in); err != nil {
		return 0, err
	}

	if err := r.SleepUntil(ctx, in.Wake); err != nil {
		if errors.Is(err, distgear.ErrSuspended) && s.slept.add(in.Number) {
			s.asleep.Add(1)
		}
		return 0, err
	}

	if in.Text != randomText(inputBytes, in.Number, -1) {
		s.bad.Add(1)
	}
	err := s.step(ctx, r, in, sleeperSteps)
	if err == nil && s.renewed.add(in.Number) {
		s.ended.Add(1)
	}
	return 0, err
}

// firstSteps runs the steps before the sleep, or replays them, and checks their results.
func (s *subscriber) firstSteps(ctx context.Context, r *distgear.Run, in subscription) error {
	var plan distgear.Plan
	var steps [sleeperSteps]*distgear.Step[string]
	for i := range steps {
		steps[i] = s.bill.Step(&plan, distgear.Any(), [2]int{in.Number, i})
	}
	if err := r.Do(ctx, &plan); err != nil {
		return err
	}

	for i, step := range steps {
		if result, err := step.Result(); err != nil || result != randomText(resultBytes, in.Number, i) {
			s.bad.Add(1)
		}
	}
	return nil
}

// step runs a step, or replays it, and checks its result.
func (s *subscriber) step(ctx context.Context, r *distgear.Run, in subscription, step int) error {
	result, err := s.bill.Run(ctx, r, distgear.Any(), [2]int{in.Number, step})
	if err == nil && result != randomText(resultBytes, in.Number, step) {
		s.bad.Add(1)
	}
	return err
}

func runCheckout(n *distgear.Node) error {
	checkout := &distgear.Event[subscription, int]{Name: "checkout", Durable: true}
	f, err := checkout.Raise(context.Background(), n, subscription{})
	if err == nil {
		_, err = f.Wait(context.Background())
	}
	return err
}

// buyerRole raises checkouts at a fixed rate, however long earlier ones take.
func buyerRole(sp proc.Spec) (*proc.Role, error) {
	n, err := distgear.Join(context.Background(), distgear.Config{Hub: sp.URL})
	if err != nil {
		return nil, err
	}

	var (
		stopped   atomic.Bool
		wg        sync.WaitGroup
		mu        sync.Mutex
		latencies []time.Duration
		failure   error
	)
	buy := func(due time.Time) {
		err := runCheckout(n)
		mu.Lock()
		defer mu.Unlock()
		latencies, failure = append(latencies, time.Since(due)), errors.Join(failure, err)
	}
	begin := func(string) (proc.Reply, error) {
		wg.Go(func() {
			for due, last := time.Now(), false; !last; due = due.Add(checkoutEvery) {
				time.Sleep(time.Until(due))
				wg.Go(func() { buy(due) })
				last = stopped.Load()
			}
		})
		return proc.Reply{}, nil
	}
	end := func(string) (proc.Reply, error) {
		stopped.Store(true)
		wg.Wait()
		slices.Sort(latencies)
		percentile := func(p int) float64 { return latencies[(len(latencies)-1)*p/100].Seconds() }
		return proc.Reply{Values: map[string]float64{"median": percentile(50), "p99": percentile(99), "slowest": percentile(100)}}, failure
	}
	return nodeRole(n, answers{"begin": begin, "end": end}), nil
}
