package situations

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/geartest/crash"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// A saga, as in Temporal's samples: when the last step is refused, the earlier ones are undone in reverse order.
func TestSaga(t *testing.T) {
	errSoldOut := errors.New("sold out")
	crash.Everywhere(t, func(t *testing.T) crash.Case[string, string] {
		var w world
		flight, hotel := w.action("flight"), w.action("hotel")
		car := &distgear.Action[string, string]{Name: "car", Idempotent: true, Do: func(context.Context, string) (string, error) {
			return "", distgear.Clean(errSoldOut)
		}}
		trip := &distgear.Event[string, string]{Name: "trip", Durable: true, On: func(ctx context.Context, r *distgear.Run, city string) (string, error) {
			p := distgear.Plan{Rollback: true}
			flown := flight.Step(&p, distgear.Any(), city)
			housed := hotel.Step(&p, distgear.Any(), city, flown)
			car.Step(&p, distgear.Any(), city, housed)
			return "booked", r.Do(ctx, &p)
		}}

		return crash.Case[string, string]{Event: trip, Input: "Oslo", Steps: []distgear.Handler{flight, hotel, car}, Check: func(end crash.End[string]) {
			if !errors.Is(end.Err, errSoldOut) {
				t.Errorf("the trip ended with %v", end.Err)
			}
			w.want(t, "flight Oslo", "hotel Oslo", "undo hotel Oslo", "undo flight Oslo")
		}}
	})
}

// Retries with a heartbeat, as in Temporal's samples: an attempt hangs, and the next goes on from its last report.
func TestResumeFromProgress(t *testing.T) {
	var sent []int
	hung := false
	mail := &distgear.Action[int, int]{
		Name: "mail", Idempotent: true, Heartbeat: 10 * time.Second,
		Retries: 5, Backoff: distgear.Backoff{First: time.Second, Longest: time.Minute},
		Do: func(ctx context.Context, letters int) (int, error) {
			next := 0
			if _, err := distgear.LastProgress(ctx, &next); err != nil {
				return 0, err
			}

			for ; next < letters; next++ {
				if next == 3 && !hung {
					hung = true
					<-ctx.Done()
					return 0, ctx.Err()
				}
				sent = append(sent, next)
				if err := distgear.Progress(ctx, next+1); err != nil {
					return 0, err
				}
			}
			return letters, nil
		},
	}
	campaign := &distgear.Event[int, int]{Name: "campaign", Durable: true, On: func(ctx context.Context, r *distgear.Run, letters int) (int, error) {
		return mail.Run(ctx, r, distgear.Any(), letters)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		wantResult(t, must.Raise(t, n, campaign, 5), 5)
		if !slices.Equal(sent, []int{0, 1, 2, 3, 4}) {
			t.Errorf("sent %v", sent)
		}
	}, mail, campaign)
}

// Split and merge with children, as in Temporal's samples. One child fails, and the parent reports the others.
func TestChildren(t *testing.T) {
	count := &distgear.Event[string, int]{Name: "count", Durable: true, On: func(ctx context.Context, r *distgear.Run, shelf string) (int, error) {
		if err := r.Sleep(ctx, time.Hour); err != nil {
			return 0, err
		}
		if shelf == "" {
			return 0, errors.New("no such shelf")
		}
		return len(shelf), nil
	}}
	stock := &distgear.Event[[]string, string]{Name: "stock", Durable: true, On: func(ctx context.Context, r *distgear.Run, shelves []string) (string, error) {
		var p distgear.Plan
		var counts []*distgear.Step[int]
		for _, shelf := range shelves {
			counts = append(counts, count.Step(&p, distgear.Any(), shelf))
		}
		if err := r.Do(ctx, &p); errors.Is(err, distgear.ErrSuspended) {
			return "", err
		}

		sum, missing := 0, 0
		for _, c := range counts {
			items, err := c.Result()
			if err != nil {
				missing++
			}
			sum += items
		}
		return fmt.Sprintf("%d items, %d missing", sum, missing), nil
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		wantResult(t, must.Raise(t, n, stock, []string{"ab", "", "cde"}), "5 items, 1 missing")
	}, count, stock)
}

// Cleaning up after a cancellation, as in Temporal's samples.
func TestCancelAndCleanUp(t *testing.T) {
	var w world
	rent := w.action("rent")
	train := &distgear.Action[string, string]{Name: "train", Timeout: 24 * time.Hour, Do: func(ctx context.Context, _ string) (string, error) {
		<-ctx.Done()
		w.apply(ctx, "stopped")
		return "", ctx.Err()
	}}
	job := &distgear.Event[string, string]{Name: "job", Durable: true, Rollback: true, On: func(ctx context.Context, r *distgear.Run, kind string) (string, error) {
		machine, err := rent.Run(ctx, r, distgear.Any(), kind)
		if err != nil {
			return "", err
		}
		return train.Run(ctx, r, distgear.Any(), machine)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, job, "gpu")
		time.Sleep(time.Hour)
		must.OK(t, n.CancelRun(t.Context(), f.ID()))
		if _, err := f.Wait(t.Context()); !errors.Is(err, distgear.ErrCancelled) {
			t.Errorf("the job ended with %v", err)
		}
		w.want(t, "rent gpu", "stopped", "undo rent gpu")
	}, rent, train, job)
}

// A timer beside a step, as in Temporal's samples: the customer hears of a delay, and the step goes on.
func TestTimerBesideAStep(t *testing.T) {
	for takes, effects := range map[time.Duration][]string{time.Minute: {"cooked"}, time.Hour: {"apologise ann", "cooked"}} {
		t.Run(takes.String(), func(t *testing.T) {
			crash.Everywhere(t, func(t *testing.T) crash.Case[string, string] {
				var w world
				apologise := w.action("apologise")
				cook := &distgear.Action[string, string]{Name: "cook", Idempotent: true, Timeout: 2 * time.Hour, Do: func(ctx context.Context, _ string) (string, error) {
					if err := work(ctx, takes); err != nil {
						return "", err
					}
					w.apply(ctx, "cooked")
					return "soup", nil
				}}
				meal := &distgear.Event[string, string]{Name: "meal", Durable: true, On: func(ctx context.Context, r *distgear.Run, guest string) (string, error) {
					cooking, cooked := context.WithCancel(ctx)
					var timer sync.WaitGroup
					timer.Go(func() {
						if r.Sleep(cooking, 20*time.Minute) == nil {
							_, _ = apologise.Run(ctx, r, distgear.Any(), guest) // the meal does not depend on it
						}
					})
					dish, err := cook.Run(ctx, r, distgear.Any(), guest)
					cooked()
					timer.Wait()
					if err != nil {
						return "", err
					}

					// The handler is called again after this sleep, when the timer's time is long past.
					return dish, r.Sleep(ctx, 24*time.Hour)
				}}

				return crash.Case[string, string]{Event: meal, Input: "ann", Steps: []distgear.Handler{cook, apologise}, Check: func(end crash.End[string]) {
					must.OK(t, end.Err)
					w.want(t, effects...)
				}}
			})
		})
	}
}

// Steps that share the files of one host, as in Temporal's samples. If the host goes, all begin again on another.
func TestStepsOnOneHost(t *testing.T) {
	handlers := func(n *distgear.Node) []distgear.Handler {
		var disk sync.Map
		fetch := &distgear.Action[string, string]{Name: "fetch", Idempotent: true, Do: func(_ context.Context, url string) (string, error) {
			disk.Store(url, "film")
			return url, nil
		}}
		encode := &distgear.Action[string, string]{Name: "encode", Idempotent: true, Do: func(_ context.Context, file string) (string, error) {
			if _, ok := disk.Load(file); !ok {
				return "", fmt.Errorf("%s is not on %s", file, n.Name())
			}
			return string(n.Name()), nil
		}}
		convert := &distgear.Event[string, string]{Name: "convert", Durable: true, On: func(ctx context.Context, r *distgear.Run, url string) (string, error) {
			for try := 1; ; try++ {
				var first, second distgear.Plan
				fetched := fetch.Step(&first, distgear.Any(), url)
				if err := r.Do(ctx, &first); err != nil {
					return "", err
				}
				if err := errors.Join(r.SetStatus(fetched.Node()), testkit.ReceiveSignal(ctx, r, "go on", nil)); err != nil {
					return "", err
				}

				encoded := encode.StepFunc(&second, distgear.On(fetched.Node()), fetched.Result)
				err := r.Do(ctx, &second)
				if err == nil {
					return encoded.Result()
				}
				if errors.Is(err, distgear.ErrSuspended) || try == 3 {
					return "", err
				}
			}
		}}
		return []distgear.Handler{fetch, encode, convert}
	}

	for _, hostLeaves := range []bool{false, true} {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			c := network.New(geartest.Nodes{Count: 2, Handlers: handlers})
			f := must.Raise(t, c.Here(), &distgear.Event[string, string]{Name: "convert"}, "film.mov")

			host, other := c.Name(0), c.Name(1)
			if awaitStatus[distgear.NodeName](t, c.Here(), f.ID()) == other {
				host, other = other, host
			}
			if hostLeaves {
				must.OK(t, c.Node(host).Leave(t.Context()))
				must.OK(t, c.Here().TellRun(t.Context(), f.ID(), distgear.Signal{Name: "go on"}))
				host = other
			}
			must.OK(t, c.Here().TellRun(t.Context(), f.ID(), distgear.Signal{Name: "go on"}))
			wantResult(t, f, string(host))
		})
	}
}

// A run that spreads tasks over a queue of bounded concurrency, as in the samples of DBOS. Others see how far it is.
func TestBoundedFanOut(t *testing.T) {
	resize := &distgear.Action[int, int]{Name: "resize", Idempotent: true, Limits: distgear.Limits{Concurrency: 3}, Do: func(ctx context.Context, photo int) (int, error) {
		return photo, work(ctx, 10*time.Second)
	}}
	album := &distgear.Event[int, int]{Name: "album", Durable: true, On: func(ctx context.Context, r *distgear.Run, photos int) (int, error) {
		var p distgear.Plan
		for photo := range photos {
			resize.Step(&p, distgear.Any(), photo)
		}
		return photos, r.Do(ctx, &p)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		f := must.Raise(t, n, album, 12)
		time.Sleep(25 * time.Second)

		rec, err := n.FindRun(t.Context(), f.ID())
		must.OK(t, err)
		done := slices.DeleteFunc(rec.Plans[0].Steps, func(s record.Step) bool { return s.State != "ok" })
		if len(done) != 6 {
			t.Errorf("%d photos are done after two turns of three", len(done))
		}
		wantResult(t, f, 12)
	}, resize, album)
}
