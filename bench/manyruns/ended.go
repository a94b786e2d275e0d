package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
)

// The files that lie beside the hub's directory.
const (
	receiptsFile = "receipts" // a line for each time that the first order was charged
	countFile    = "count"    // the number of other runs that have ended
)

// firstOrder is the number of the order that is raised again. The others count from 1.
const firstOrder = 0

// An endedTrial is a hub, and one node that raises and handles all runs.
type endedTrial struct {
	options
	out       io.Writer
	spec      proc.Spec
	hub, shop *proc.Child // nil while they do not run
}

// measureEnded ends the first order, and then fills the hub with other runs. At two sizes it
// restarts everything, and raises the first order again.
func measureEnded(o options, out io.Writer) (err error) {
	t := &endedTrial{options: o, out: out, spec: proc.Spec{Row: "ended", Side: "distgear", Window: o.patience, Profile: o.profile}}
	switch {
	case o.from != "":
		t.spec.Dir = o.from
	case o.keep != "":
		t.spec.Dir, err = o.keep, os.Mkdir(o.keep, 0o755)
	default:
		t.spec.Dir, err = os.MkdirTemp(o.dir, "manyruns-")
		defer os.RemoveAll(t.spec.Dir)
	}
	if err != nil {
		return err
	}
	defer t.stop()

	if o.from != "" {
		return t.restartKept()
	}

	if err := t.start("start"); err != nil {
		return err
	}
	if _, err := t.shop.Ask("first"); err != nil {
		return err
	}

	had := 0
	for _, size := range slices.Compact([]int{min(o.base, o.ended), o.ended}) {
		if err := t.fill(had, size); err != nil {
			return err
		}
		if err := t.restart(size); err != nil {
			return err
		}
		had = size
	}
	return nil
}

func (t *endedTrial) start(phase string) (err error) {
	if t.hub, err = startHub(t.spec, phase); err == nil {
		t.shop, err = startNode(t.spec, "shop", t.hub)
	}
	return err
}

// stop lets the node leave, kills the hub, and returns the time of the kill. A kept directory is
// therefore that of a crash. A killed node would delay new runs until its session has expired.
func (t *endedTrial) stop() (killed time.Time) {
	if t.shop != nil {
		t.shop.Stop()
	}

	killed = time.Now()
	if t.hub != nil {
		kill(t.hub)
	}
	t.hub, t.shop = nil, nil
	return killed
}

// fill raises and awaits runs until size of them have ended, and prints the figures of that.
func (t *endedTrial) fill(had, size int) error {
	if _, err := t.hub.Ask(fmt.Sprint("phase fill-", size)); err != nil {
		return err
	}

	peakMemory, began := watchMemory(t.hub), time.Now()
	_, err := t.shop.AskWithin(fmt.Sprintf("fill %d %d %t", had, size, t.step), longAnswer)
	rate, peak := float64(size-had)/time.Since(began).Seconds(), peakMemory()
	if _, profileErr := t.hub.Ask("phase"); err != nil || profileErr != nil {
		return errors.Join(err, profileErr)
	}
	if err := os.WriteFile(filepath.Join(t.spec.Dir, countFile), []byte(strconv.Itoa(size)), 0o644); err != nil {
		return err
	}

	settled, err := t.settledMemory()
	if err != nil {
		return err
	}
	disk, err := diskUsage(hubDir(t.spec.Dir))
	if err != nil {
		return err
	}
	fmt.Fprintf(t.out, "%d ended  fill     %.0f runs/s; hub: peak %.1f MiB, settled %.1f MiB, directory %.1f MiB\n", size, rate, peak, settled, disk)
	return nil
}

// restart replaces both processes, raises a new run and then the first order, and prints the figures
// of that. It fails unless the first order is still the same run, and was charged once.
func (t *endedTrial) restart(size int) error {
	killed := t.stop()
	if err := t.start(fmt.Sprint("restart-", size)); err != nil {
		return err
	}
	if _, err := t.shop.Ask("raise"); err != nil {
		return err
	}
	took := time.Since(killed)

	if _, err := t.hub.Ask("phase"); err != nil {
		return err
	}
	first, err := t.shop.Ask("first")
	if err != nil {
		return err
	}
	settled, err := t.settledMemory()
	if err != nil {
		return err
	}

	// The receipts are read last, so that they also show a second run that began late.
	receipts, err := readReceipts(t.spec.Dir)
	if err != nil {
		return err
	}
	fmt.Fprintf(t.out, "%d ended  restart  %.2f s; hub: settled %.1f MiB; charges of the first order: %d\n", size, took.Seconds(), settled, len(receipts))
	if len(receipts) != 1 || first.Values["original"] != 1 {
		return fmt.Errorf("after %d other runs, the first ID is not the same run: its order has the receipts %v", size, receipts)
	}
	return nil
}

func (t *endedTrial) restartKept() error {
	text, err := os.ReadFile(filepath.Join(t.spec.Dir, countFile))
	if err != nil {
		return fmt.Errorf("-from needs a folder that -keep has filled: %w", err)
	}
	size, err := strconv.Atoi(string(text))
	if err != nil {
		return err
	}
	return t.restart(size)
}

// settledMemory returns the hub's memory after a rest, in MiB. No garbage collection is forced.
func (t *endedTrial) settledMemory() (float64, error) {
	time.Sleep(t.settle)
	bytes, err := proc.Anonymous(t.hub.Cmd.Process.Pid)
	return bytes / mebibyte, err
}

func readReceipts(folder string) ([]string, error) {
	text, err := os.ReadFile(filepath.Join(folder, receiptsFile))
	return strings.Fields(string(text)), err
}

// A shop is the node of an endedTrial. The result of each of its runs is a receipt.
type shop struct {
	spec   proc.Spec
	node   *distgear.Node
	placed *distgear.Event[order, string]
	charge *distgear.Action[order, string]
}

func shopRole(sp proc.Spec) (_ *proc.Role, err error) {
	s := &shop{spec: sp}
	s.placed = &distgear.Event[order, string]{Name: "order", Durable: true, On: s.handleOrder}
	s.charge = &distgear.Action[order, string]{Name: "charge", Do: s.chargeOrder}

	s.node, err = distgear.Join(context.Background(), distgear.Config{Hub: sp.URL, Handlers: []distgear.Handler{s.placed, s.charge}})
	if err != nil {
		return nil, err
	}
	return nodeRole(s.node, answers{"first": s.placeFirst, "fill": s.fill, "raise": s.raiseNew}), nil
}

func usualReceipt(o order) string { return "receipt-" + strconv.Itoa(o.Number) }

func (s *shop) handleOrder(ctx context.Context, r *distgear.Run, o order) (string, error) {
	if !o.Charge {
		return usualReceipt(o), nil
	}

	var p distgear.Plan
	charged := s.charge.Step(&p, distgear.Any(), o)
	if err := r.Do(ctx, &p); err != nil {
		return "", err
	}
	return charged.Result()
}

// chargeOrder returns a receipt. For the first order it makes a new one each time, and records that
// outside DistGear.
func (s *shop) chargeOrder(_ context.Context, o order) (string, error) {
	if o.Number != firstOrder {
		return usualReceipt(o), nil
	}

	f, err := os.OpenFile(filepath.Join(s.spec.Dir, receiptsFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return "", err
	}
	receipt := rand.Text()
	_, err = fmt.Fprintln(f, receipt)
	return receipt, errors.Join(err, f.Close())
}

// place raises an order under its ID, and waits for its receipt.
func (s *shop) place(ctx context.Context, o order) (string, error) {
	f, err := s.placed.Raise(ctx, s.node, o, distgear.ID(o.id()))
	if err != nil {
		return "", err
	}
	return f.Wait(ctx)
}

// placeFirst places the first order. The value "original" is 1 if the result is its earliest receipt.
func (s *shop) placeFirst(string) (proc.Reply, error) {
	o := newOrder(firstOrder)
	o.Charge = true
	receipt, err := s.place(context.Background(), o)
	if err != nil {
		return proc.Reply{}, err
	}

	receipts, err := readReceipts(s.spec.Dir)
	if slices.Index(receipts, receipt) != 0 {
		return proc.Reply{}, err
	}
	return proc.Reply{Values: map[string]float64{"original": 1}}, err
}

// fill places further orders and checks their receipts. Its argument is "HAD SIZE STEP".
func (s *shop) fill(arg string) (proc.Reply, error) {
	var had, size int
	var step bool
	if _, err := fmt.Sscan(arg, &had, &size, &step); err != nil {
		return proc.Reply{}, err
	}

	return proc.Reply{}, forEach("runs have ended", had, size, s.spec.Window, func(ctx context.Context, i int) error {
		o := newOrder(i + 1)
		o.Charge = step
		receipt, err := s.place(ctx, o)
		if err == nil && receipt != usualReceipt(o) {
			err = fmt.Errorf("order %d ended with %q", o.Number, receipt)
		}
		return err
	})
}

// raiseNew returns once the hub has stored a run with a new ID, which it must look up to know that.
func (s *shop) raiseNew(string) (proc.Reply, error) {
	_, err := s.placed.Raise(context.Background(), s.node, newOrder(1), distgear.ID("order-"+rand.Text()))
	return proc.Reply{}, err
}
