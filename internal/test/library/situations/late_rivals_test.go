package situations

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

func taking(d time.Duration) *textAction {
	return &textAction{Name: "action", Timeout: time.Hour, Do: func(ctx context.Context, _ string) (string, error) { return "", work(ctx, d) }}
}

// limitsOfAStep has the ways in which an offer gives a step its validity.
func limitsOfAStep(step steppable) map[string]*distgear.Event[string, bool] {
	timed := offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) { return true, running(step)(ctx, r, "") })
	timed.Timeout = validity

	return map[string]*distgear.Event[string, bool]{
		"Timeout": timed,
		"context": offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
			ctx, cancel := context.WithTimeout(ctx, validity)
			defer cancel()
			err := running(step)(ctx, r, "")
			if errors.Is(err, distgear.ErrTimeout) {
				return false, nil
			}
			return true, err
		}),
		"First": offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
			return raceWithTimer(ctx, r, func(ctx context.Context) error { return running(step)(ctx, r, "") })
		}),
	}
}

func TestLateStep_IsDatedByItsWorker(t *testing.T) {
	for _, takes := range []time.Duration{inTime, tooLate} {
		action := taking(takes)
		for limit, e := range limitsOfAStep(action) {
			for _, trouble := range []string{"a deploy", "the worker leaves too", "the worker is slow too", "the worker is cut off"} {
				if trouble == "the worker is cut off" && limit != "First" { // the context of a live owner ends by its own clock
					continue
				}
				t.Run(fmt.Sprint(limit, "/", trouble, "/", takes), func(t *testing.T) {
					testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
						hub := network.StartHub("hub", 5*time.Minute)
						owner, worker := network.JoinHub(hub, "owner", e), network.JoinHub(hub, "worker", action)
						time.Sleep(time.Second)
						f := must.Raise(t, hub, e, "")
						time.Sleep(2 * time.Second)

						if trouble == "the worker is cut off" {
							time.Sleep(inTime - 3*time.Second)
							network.Cut("worker")
							time.Sleep(tooLate - inTime + 2*time.Second)
							network.Heal("worker")
						} else {
							must.OK(t, owner.Leave(t.Context()))
							time.Sleep(absence)
							switch trouble {
							case "the worker leaves too":
								must.OK(t, worker.Leave(t.Context()))
							case "the worker is slow too":
								network.Cut("worker")
								time.AfterFunc(15*time.Second, func() { network.Heal("worker") })
							}
							network.JoinHub(hub, "next", e)
						}

						accepted, err := f.Wait(t.Context())
						wantAccepted(takes == inTime)(t, accepted, err)
					})
				})
			}
		}
	}
}

// A step whose worker is lost may have ended in time.
func TestLateStep_IsUnknownIfItsWorkerWasLost(t *testing.T) {
	action := taking(inTime)
	e := limitsOfAStep(action)["First"]
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		hub := network.StartHub("hub", 10*time.Second)
		owner := network.JoinHub(hub, "owner", e)
		network.JoinHub(hub, "worker", action)
		time.Sleep(time.Second)
		f := must.Raise(t, hub, e, "")
		time.Sleep(2 * time.Second)

		must.OK(t, owner.Leave(t.Context()))
		time.Sleep(validity)
		network.Cut("worker")
		time.Sleep(absence)
		network.JoinHub(hub, "next", e)
		_, err := f.Wait(t.Context())
		must.Fail(t, err, distgear.ErrUnknown)
	})
}

func TestFirst_WaitsForASlowRival(t *testing.T) {
	slowly := func(b branch) branch {
		return func(ctx context.Context) error {
			testkit.Elapse(3 * time.Second)
			return b(ctx)
		}
	}

	// The first branch is the earlier one, however long its goroutine is delayed.
	for name, branches := range map[string]func(r *distgear.Run) []branch{
		"a signal and a later one": func(r *distgear.Run) []branch { return []branch{slowly(signalBranch(r, "a")), signalBranch(r, "b")} },
		"a signal and a timer": func(r *distgear.Run) []branch {
			return []branch{slowly(signalBranch(r, "a")), sleepBranch(r, time.Second)}
		},
		"a signal and a step": func(r *distgear.Run) []branch { return []branch{slowly(signalBranch(r, "a")), stepBranch(r, "1s")} },
		"a step and a timer": func(r *distgear.Run) []branch {
			return []branch{slowly(stepBranch(r, "1s")), sleepBranch(r, time.Hour)}
		},
		"a time and a late signal": func(r *distgear.Run) []branch {
			closed := r.Now().Add(-time.Hour)
			return []branch{slowly(func(ctx context.Context) error { return r.SleepUntil(ctx, closed) }), signalBranch(r, "a")}
		},
	} {
		t.Run(name, func(t *testing.T) {
			e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
				if err := r.Sleep(ctx, time.Minute); err != nil {
					return "", err
				}
				won, err := r.First(ctx, branches(r)...)
				return fmt.Sprint(won), err
			})

			inBubble(t, func(t *testing.T, n *distgear.Node) {
				f := must.Raise(t, n, e, "")
				for _, signal := range []string{"a", "b"} {
					time.Sleep(time.Second)
					must.OK(t, n.TellRun(t.Context(), f.ID(), distgear.Signal{Name: signal}))
				}
				wantResult(t, f, "0")
			}, e, slow)
		})
	}
}

func TestFirst_ParksForARivalThatMakesNoCall(t *testing.T) {
	e := flow(func(ctx context.Context, r *distgear.Run) (string, error) {
		won, err := r.First(ctx, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, sleepBranch(r, time.Second))
		return fmt.Sprint(won), err
	})

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, e, "")
		settle()
		wantParkedFor(t, n, f.ID(), "Run.First", "adopt the run")
		must.OK(t, n.AdoptRun(t.Context(), f.ID()))
		wantResult(t, f, "1")
	}, e)
}

// A deadline is a statement about the world, so a pause does not move it.
func TestPause_NoStepBeginsAfterItsDeadline(t *testing.T) {
	for _, target := range []record.PauseTarget{{Action: "charge"}, {Event: "offer"}} {
		for _, limit := range []string{"Timeout", "context", "First"} {
			t.Run(fmt.Sprint(target, limit), func(t *testing.T) {
				var w world
				charge := w.action("charge")
				e := limitsOfAStep(charge)[limit]
				pause := record.PauseRequest{PauseTarget: target, Reason: "a test"}

				inBubble(t, func(t *testing.T, n *distgear.Node) {
					settle()
					_, err := n.Pause(t.Context(), pause)
					must.OK(t, err)
					settle()
					f := must.Raise(t, n, e, "")
					time.Sleep(absence)
					_, err = n.Resume(t.Context(), pause)
					must.OK(t, err)

					// The clocks of a run that has not begun stand still.
					accepted, err := f.Wait(t.Context())
					wantAccepted(target.Event != "")(t, accepted, err)
					if target.Event == "" {
						w.want(t)
						if limit != "Timeout" {
							return
						}
						must.OK(t, n.RetryRun(t.Context(), f.ID()))
						settle()
					}
					wantState(t, n, f.ID(), record.OK)
					w.want(t, "charge ")
				}, charge, e)
			})
		}
	}
}

func TestUntakenSignal_IsKeptHoweverItsRunEnds(t *testing.T) {
	nap := func(ctx context.Context, r *distgear.Run, _ string) error { return r.Sleep(ctx, time.Minute) }
	child := sequence("child", nap)
	for name, c := range map[string]struct {
		moves []move
		id    record.RunID
		end   record.RepairAction
		delay time.Duration
	}{
		"it fails":                   {moves: []move{nap, running(soldOut)}, id: "o"},
		"it continues":               {moves: []move{nap, inFirstRound(nap)}, id: "o"},
		"it is a child":              {moves: []move{running(child)}, id: "o/1/child/do"},
		"it is an undone child":      {moves: []move{running(child), running(soldOut)}, id: "o/1/child/do"},
		"it is cancelled":            {moves: []move{nap}, id: "o", end: record.RepairCancel},
		"it is terminated":           {moves: []move{nap}, id: "o", end: record.RepairTerminate},
		"its parent is terminated":   {moves: []move{running(child)}, id: "o/1/child/do", end: record.RepairTerminate},
		"it is cancelled beforehand": {moves: []move{nap}, id: "o", end: record.RepairCancel, delay: time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			e := rollingBack(sequence("order", c.moves...))
			e.Retain, e.RetainFailed = time.Second, time.Second
			inBubble(t, func(t *testing.T, n *distgear.Node) {
				must.Raise(t, n, e, "", distgear.ID("o"), distgear.Delay(c.delay))
				settle()
				must.OK(t, n.TellRun(t.Context(), c.id, distgear.Signal{Name: "paid"}))
				if c.end != "" {
					_, err := n.RepairRuns(t.Context(), record.Repair{Action: c.end, IDs: []record.RunID{"o"}, Reason: "a test"}, nil)
					must.OK(t, err)
				}

				time.Sleep(10 * 24 * time.Hour)
				run := must.FindRun(t, n, c.id)
				must.Equal(t, "untaken signals", len(run.Untaken), 1)
				must.Equal(t, "the label", run.Labels["distgear:signals"], "untaken")
			}, e, child, soldOut)
		})
	}
}

func TestEarlySignal_BeatsAStepThatItsOwnerSeesFirst(t *testing.T) {
	action := taking(validity)
	e := offerEvent(func(ctx context.Context, r *distgear.Run) (bool, error) {
		won, err := r.First(ctx, receiveAccept(r), func(ctx context.Context) error { return running(action)(ctx, r, "") })
		return won == 0, err
	})

	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		hub := network.StartHub("hub", 5*time.Minute)
		network.JoinHub(hub, "owner", e, action)
		time.Sleep(time.Second)
		f := must.Raise(t, hub, e, "")

		time.Sleep(validity - 100*time.Millisecond)
		network.Delay("owner", 300*time.Millisecond)
		must.OK(t, hub.TellRun(t.Context(), f.ID(), distgear.Signal{Name: "accept"}))
		wantResult(t, f, true)
	})
}
