package situations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/lifecycle"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
)

// A schedule that is paused and triggered, and whose runs go on from the last result, as in Temporal's samples.
func TestScheduleWithLastResult(t *testing.T) {
	var w world
	var node *distgear.Node
	export := w.action("export")
	lastEnd := &distgear.Action[string, time.Time]{Name: "last-end", Idempotent: true, Do: func(ctx context.Context, name string) (end time.Time, err error) {
		for rec, err := range node.SearchRuns(ctx, record.Query{Labels: map[string]string{"schedule": name}, States: []record.RunState{record.OK}}) {
			if err == nil {
				rec, err = node.FindRun(ctx, rec.ID) // a search leaves the result out
			}
			if err == nil {
				err = json.Unmarshal(rec.Result, &end)
			}
			return end, err
		}
		return end, nil
	}}
	report := &distgear.Event[string, time.Time]{Name: "report", Durable: true, On: func(ctx context.Context, r *distgear.Run, name string) (time.Time, error) {
		from, err := lastEnd.Run(ctx, r, distgear.Any(), name)
		if err != nil {
			return time.Time{}, err
		}
		to := r.Now().UTC()
		_, err = export.Run(ctx, r, distgear.Any(), from.Format("15:04-")+to.Format("15:04"))
		return to, err
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		node = n
		ctx := t.Context()
		must.OK(t, schedule.EveryWith(ctx, n, "hourly", "@hourly", report, "hourly", schedule.Config{Overlap: schedule.Skip}))
		time.Sleep(150 * time.Minute)
		must.OK(t, schedule.Pause(ctx, n, "hourly"))
		time.Sleep(2 * time.Hour)
		_, err := schedule.Run(ctx, n, "hourly")
		must.OK(t, errors.Join(err, schedule.Resume(ctx, n, "hourly")))
		time.Sleep(time.Hour)
		must.OK(t, schedule.Remove(ctx, n, "hourly"))
		w.want(t, "export 00:00-01:00", "export 01:00-02:00", "export 02:00-04:30", "export 04:30-05:00")
	}, export, lastEnd, report)
}

// A job that is unique by its arguments and a period, as in River's examples.
func TestUniqueJob(t *testing.T) {
	var w world
	digest := w.action("digest")

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		mail := executor.Config{Durable: true, Retain: 24 * time.Hour}.New(n, "mail")
		for _, user := range []string{"ann", "ann", "bob", "ann"} { // every nine hours, so the last is on the next day
			id := executor.ID(user + "@" + time.Now().UTC().Format(time.DateOnly))
			_, err := executor.Submit(t.Context(), mail, digest, user, id)
			must.OK(t, err)
			time.Sleep(9 * time.Hour)
		}
		w.want(t, "digest ann", "digest bob", "digest ann")
	})
}

// A job for later that snoozes until its data is there, as in River's examples.
func TestSnooze(t *testing.T) {
	var ready time.Time
	poll := &distgear.Action[string, string]{Name: "poll", Do: func(context.Context, string) (string, error) {
		if time.Now().Before(ready) {
			return "", distgear.Snooze(10 * time.Minute)
		}
		return "statement", nil
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		ready = time.Now().Add(3 * time.Hour)
		f, err := executor.Submit(t.Context(), executor.Config{Durable: true}.New(n, "bank"), poll, "march", executor.Delay(time.Hour))
		must.OK(t, err)
		_, err = f.Wait(t.Context())
		must.OK(t, err)
	})
}

// reporting tells a tracker of each failed attempt of a handler.
type reporting struct {
	distgear.Handler
	report func(failure any)
}

func (h reporting) Serve(ctx context.Context, c *distgear.Command) ([]byte, error) {
	defer func() {
		if v := recover(); v != nil {
			h.report(v)
			panic(v)
		}
	}()

	out, err := h.Handler.Serve(ctx, c)
	if err != nil && !errors.Is(err, distgear.ErrSuspended) {
		h.report(err)
	}
	return out, err
}

// Errors and panics that go to a tracker, a job that gives up, a subscriber that hears of it, and an operator who
// retries it, as in River's examples.
func TestFailedJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attempts := 0
		send := &distgear.Action[string, string]{Name: "send", Idempotent: true, Retries: 20, Do: func(context.Context, string) (string, error) {
			switch attempts++; attempts {
			case 1:
				panic("a bug")
			case 2:
				return "", distgear.Permanent(errors.New("no such address"))
			}
			return "sent", nil
		}}
		invite := &distgear.Event[string, string]{Name: "invite", Durable: true, On: func(ctx context.Context, r *distgear.Run, to string) (string, error) {
			if err := r.Sleep(ctx, time.Hour); err != nil {
				return "", err
			}
			return send.Run(ctx, r, distgear.Any(), to)
		}}

		var tracked []string
		n := geartest.Alone(t, geartest.Nodes{Configure: func(c *distgear.Config) {
			c.Wrap = func(h distgear.Handler) distgear.Handler {
				return reporting{h, func(failure any) { tracked = append(tracked, fmt.Sprint(h.Kind(), ": ", failure)) }}
			}
		}}).Here()
		must.OK(t, n.Handle(send, invite))
		changes, err := lifecycle.Subscribe(t.Context(), n, 0)
		must.OK(t, err)
		defer changes.Close()

		id := must.Raise(t, n, invite, "ann").ID()
		for change, err := range changes.All(t.Context()) {
			must.OK(t, err)
			if change.What == lifecycle.Finished {
				break
			}
		}
		synctest.Wait()
		if len(tracked) != 3 || tracked[0] != "send: a bug" || tracked[1] != "send: no such address" { // the third is the run's
			t.Errorf("the tracker has %q", tracked)
		}

		must.OK(t, n.RetryRun(t.Context(), id))
		f, err := invite.Find(t.Context(), n, id)
		must.OK(t, err)
		wantResult(t, f, "sent")
	})
}

// A queue that is fair to tenants and keeps to a rate, as in the samples of DBOS.
func TestFairQueue(t *testing.T) {
	var mu sync.Mutex
	var tenants []string
	var starts []time.Time
	crawl := &distgear.Action[string, string]{Name: "crawl", Do: func(ctx context.Context, tenant string) (string, error) {
		mu.Lock()
		tenants, starts = append(tenants, tenant), append(starts, time.Now())
		mu.Unlock()
		return tenant, work(ctx, 20*time.Second)
	}}
	index := &distgear.Event[string, string]{
		Name: "index", Durable: true, Limits: distgear.Limits{Concurrency: 4, KeyConcurrency: 1, Rate: 0.2},
		On: func(ctx context.Context, r *distgear.Run, tenant string) (string, error) {
			return crawl.Run(ctx, r, distgear.Any(), tenant)
		},
	}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		for _, tenant := range []string{"big", "big", "big", "big", "small"} {
			must.Raise(t, n, index, tenant, distgear.Key(tenant))
		}
		time.Sleep(time.Hour)

		mu.Lock()
		defer mu.Unlock()
		if !slices.Equal(tenants, []string{"big", "small", "big", "big", "big"}) {
			t.Fatalf("the turns were %v", tenants)
		}
		if second, third := starts[1].Sub(starts[0]), starts[2].Sub(starts[0]); second < 5*time.Second || third < 20*time.Second {
			t.Errorf("the second run began after %v, and the third after %v", second, third)
		}
	}, crawl, index)
}

// One run for a burst of inputs, as in the samples of DBOS.
func TestDebounce(t *testing.T) {
	var w world
	save := w.action("save")
	edit := &distgear.Event[string, string]{Name: "edit", Durable: true, On: func(ctx context.Context, r *distgear.Run, text string) (string, error) {
		return save.Run(ctx, r, distgear.Any(), text)
	}}

	inBubble(t, func(t *testing.T, n *distgear.Node) {
		for _, e := range [][2]string{{"ann", "d"}, {"bob", "hi"}, {"ann", "de"}, {"ann", "dear"}} {
			must.Raise(t, n, edit, e[1], distgear.Debounce{Key: e[0], Quiet: 10 * time.Second})
			time.Sleep(4 * time.Second)
		}
		time.Sleep(time.Minute)
		w.want(t, "save hi", "save dear")
	}, save, edit)
}
