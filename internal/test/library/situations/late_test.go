package situations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/shared"
)

// This file has the rule that a race has the same result whether or not its run has an owner at the time.

// An offer is valid for validity. It is accepted inTime or tooLate, and the absence of its owner outlasts both.
const (
	inTime   = 20 * time.Second
	validity = 30 * time.Second
	tooLate  = 40 * time.Second
	absence  = 60 * time.Second
)

// An offerFunc waits for the offer to be accepted, and reports whether it was.
type offerFunc func(ctx context.Context, r *distgear.Run) (bool, error)

func receiveAccept(r *distgear.Run) func(context.Context) error {
	return func(ctx context.Context) error { _, err := r.Receive(ctx, "accept"); return err }
}

func raceWithTimer(ctx context.Context, r *distgear.Run, accepted func(context.Context) error) (bool, error) {
	won, err := r.First(ctx, accepted, func(ctx context.Context) error { return r.Sleep(ctx, validity) })
	return won == 0, err
}

func unlessExpired(err error) (bool, error) {
	if errors.Is(err, context.DeadlineExceeded) {
		return false, nil
	}
	return err == nil, err
}

func offerEvent(wait offerFunc) *distgear.Event[string, bool] {
	return &distgear.Event[string, bool]{Name: "offer", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ string) (bool, error) {
		return wait(ctx, r)
	}}
}

// absences has the ways in which a run lacks an owner. Each returns the function that ends the absence.
var absences = map[string]func(t *testing.T, network *testcluster.Network, hub, owner *distgear.Node, e distgear.Handler) func(){
	"none": func(*testing.T, *testcluster.Network, *distgear.Node, *distgear.Node, distgear.Handler) func() {
		return func() {}
	},
	"deploy": func(t *testing.T, network *testcluster.Network, hub, owner *distgear.Node, e distgear.Handler) func() {
		must.OK(t, owner.Leave(t.Context()))
		return func() { network.JoinHub(hub, "next", e) }
	},
	"pause": func(t *testing.T, _ *testcluster.Network, hub, _ *distgear.Node, _ distgear.Handler) func() {
		request := record.PauseRequest{PauseTarget: record.PauseTarget{Event: "offer"}, Reason: "a test"}
		_, err := hub.Pause(t.Context(), request)
		must.OK(t, err)
		return func() {
			_, err := hub.Resume(t.Context(), request)
			must.OK(t, err)
		}
	},
}

// offering raises an offer and takes its owner away. It calls during two seconds after the raise.
func offering(t *testing.T, absent string, e *distgear.Event[string, bool], during func(hub *distgear.Node), check func(t *testing.T, accepted bool, err error), others ...distgear.Handler) {
	t.Helper()
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		hub := network.StartHub("hub", time.Minute, others...)
		owner := network.JoinHub(hub, "owner", e)
		time.Sleep(time.Second)

		f, began := must.Raise(t, hub, e, "", distgear.ID("o")), time.Now()
		time.Sleep(2 * time.Second)
		endAbsence := absences[absent](t, network, hub, owner, e)
		during(hub)
		time.Sleep(absence - time.Since(began))
		endAbsence()

		accepted, err := f.Wait(t.Context())
		check(t, accepted, err)
	})
}

func wantAccepted(want bool) func(*testing.T, bool, error) {
	return func(t *testing.T, accepted bool, err error) {
		if errors.Is(err, distgear.ErrTimeout) && !want {
			return
		}
		must.OK(t, err)
		must.Equal(t, "accepted", accepted, want)
	}
}

func TestLateSignal_LosesWhoeverIsRunning(t *testing.T) {
	timed := offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) { return true, receiveAccept(r)(ctx) })
	timed.Timeout = validity

	for name, e := range map[string]*distgear.Event[string, bool]{
		"Timeout": timed,
		"ReceiveWithin": offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
			_, ok, err := r.ReceiveWithin(ctx, validity, "accept")
			return ok, err
		}),
		"context": offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
			ctx, cancel := context.WithTimeout(ctx, validity)
			defer cancel()
			return unlessExpired(receiveAccept(r)(ctx))
		}),
		"First": offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
			return raceWithTimer(ctx, r, receiveAccept(r))
		}),
		"a slow branch": offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
			return raceWithTimer(ctx, r, func(ctx context.Context) error {
				testkit.Elapse(700 * time.Millisecond)
				return receiveAccept(r)(ctx)
			})
		}),
		"a race that begins late": offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
			closes := r.Now().Add(validity)
			if err := r.Sleep(ctx, 10*time.Second); err != nil {
				return false, err
			}
			won, err := r.First(ctx, receiveAccept(r), func(ctx context.Context) error { return r.SleepUntil(ctx, closes) })
			return won == 0, err
		}),
		"the time left": offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
			closes := r.Now().Add(validity)
			if err := r.Sleep(ctx, 10*time.Second); err != nil {
				return false, err
			}
			_, ok, err := r.ReceiveWithin(ctx, closes.Sub(r.Now()), "accept")
			return ok, err
		}),
	} {
		for absent := range absences {
			for _, after := range []time.Duration{inTime, tooLate} {
				if absent == "none" && after == tooLate { // the run has ended, and the signal is refused
					continue
				}
				t.Run(fmt.Sprint(name, "/", absent, "/", after), func(t *testing.T) {
					offering(t, absent, e, func(hub *distgear.Node) {
						testkit.Elapse(after)
						must.OK(t, hub.TellRun(context.Background(), "o", distgear.Signal{Name: "accept"}))
					}, wantAccepted(after == inTime))
				})
			}
		}
	}
}

func TestLateSignal_LosesAgainstAnEarlierCancellation(t *testing.T) {
	e := offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
		_, ok, err := r.ReceiveWithin(ctx, time.Hour, "accept")
		return ok, err
	})
	offering(t, "deploy", e, func(hub *distgear.Node) {
		must.OK(t, hub.CancelRun(context.Background(), "o"))
		must.OK(t, hub.TellRun(context.Background(), "o", distgear.Signal{Name: "accept"}))
	}, func(t *testing.T, _ bool, err error) { must.Fail(t, err, distgear.ErrCancelled) })
}

func TestEarlySignal_WinsAlthoughItsOwnerGetsItLate(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		e := offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
			_, ok, err := r.ReceiveWithin(ctx, 500*time.Millisecond, "accept")
			return ok, err
		})
		hub := network.StartHub("hub", time.Minute)
		network.JoinHub(hub, "owner", e)
		time.Sleep(time.Second)

		f := must.Raise(t, hub, e, "")
		time.Sleep(400 * time.Millisecond)
		network.Delay("owner", 300*time.Millisecond)
		must.OK(t, hub.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "accept"}))
		wantResult(t, f, true)
	})
}

func TestLateStep_LosesWhoeverIsRunning(t *testing.T) {
	for _, takes := range []time.Duration{inTime, tooLate} {
		action := &textAction{Name: "action", Timeout: time.Hour, Do: func(ctx context.Context, _ string) (string, error) { return "", work(ctx, takes) }}
		child := sequence("child", running(action))

		for name, step := range map[string]steppable{"action": action, "child": child} {
			e := offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
				return raceWithTimer(ctx, r, func(ctx context.Context) error { return running(step)(ctx, r, "") })
			})
			for _, absent := range []string{"none", "deploy"} {
				t.Run(fmt.Sprint(name, "/", absent, "/", takes), func(t *testing.T) {
					offering(t, absent, e, func(*distgear.Node) {}, wantAccepted(takes == inTime), action, child)
				})
			}
		}
	}
}

func TestUntakenSignal_FailsTheDoctorUntilItIsAcknowledged(t *testing.T) {
	e := sequence("order", func(ctx context.Context, r *distgear.Run, _ string) error { return r.Sleep(ctx, time.Second) })
	e.Retain = time.Second

	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		n := start.Handling(e)
		hasFinding := func() bool {
			health, err := shared.Doctor(t.Context(), n)
			must.OK(t, err)
			return slices.ContainsFunc(health.Findings, func(f shared.Finding) bool { return f.Code == "untaken" })
		}

		f := must.Raise(t, n, e, "", distgear.ID("o"))
		must.OK(t, n.TellRun(t.Context(), "o", distgear.Signal{Name: "paid", Value: 12}))
		must.Result(t, f)
		settle()
		must.Equal(t, "a finding", hasFinding(), true)
		must.Equal(t, "untaken signals", len(must.FindRun(t, n, "o").Untaken), 1)

		acknowledge := record.Repair{
			Action: record.RepairAcknowledge, Reason: "refunded", Query: record.Query{Labels: map[string]string{"distgear:signals": "untaken"}},
		}
		sum, err := n.RepairRuns(t.Context(), acknowledge, nil)
		must.OK(t, err)
		must.Equal(t, "acknowledged runs", sum.Done, 1)
		must.Equal(t, "a finding", hasFinding(), false)

		settle()
		_, err = n.FindRun(t.Context(), "o")
		must.Fail(t, err, distgear.ErrNoRun)
	})
}
