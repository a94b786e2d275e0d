package drivers

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/outbox"
	"github.com/distgear/distgear/record"
)

func TestOutbox_LabelsAndSignals(t *testing.T) {
	everywhere(t, func(t *testing.T, d *database, cfg distgear.Config) {
		ctx, s := t.Context(), newShop()
		n := s.join(t, cfg)
		cart := &distgear.Event[int, []int]{Name: "cart", Durable: true, On: func(ctx context.Context, r *distgear.Run, count int) ([]int, error) {
			items := make([]int, count)
			for i := range items {
				if err := testkit.ReceiveSignal(ctx, r, "add", &items[i]); err != nil {
					return nil, err
				}
			}
			return items, nil
		}}
		check(t, n.Handle(cart))

		box, want := open(t, outbox.Config{}, n, d.db), []int{3, 1, 4, 1, 5}
		for items := range slices.Chunk(want, 2) {
			d.commit(t, box, func(tx *transaction) (err error) {
				for _, item := range items {
					add := distgear.Signal{Name: "add", Value: item}
					err = errors.Join(err, errorOf(cart.RaiseIn(ctx, tx, len(want), distgear.ID("cart"), add, distgear.Label("customer", "ann"))))
				}
				return err
			})
		}
		awaitEmpty(t, box)

		run, err := cart.Find(ctx, n, "cart")
		check(t, err)
		if got, err := run.Wait(ctx); !slices.Equal(got, want) || err != nil {
			t.Errorf("the run has received %v, %v; want %v", got, err, want)
		}
		if rec, err := n.FindRun(ctx, "cart"); rec.Labels["customer"] != "ann" || err != nil {
			t.Errorf("the run has the labels %v, %v", rec.Labels, err)
		}
	})
}

func TestOutbox_RunWithTooManySignals(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		ctx := t.Context()
		n := newShop().join(t, onDisk(t))
		box := open(t, outbox.Config{}, n, d.db)

		const size = 250 << 10
		unhandled := &distgear.Event[int, int]{Name: "unhandled", Durable: true}
		large := distgear.Signal{Name: "add", Value: strings.Repeat("x", size)}
		d.commit(t, box, func(tx *transaction) (err error) {
			for range runlog.MaxSignalBytes/size + 2 {
				err = errors.Join(err, errorOf(unhandled.RaiseIn(ctx, tx, 0, distgear.ID("full"), large)))
			}
			return errors.Join(err, errorOf(unhandled.RaiseIn(ctx, tx, 0, distgear.ID("other"), large)))
		})

		awaitStatus(t, box, "only two signals wait", func(s outbox.Status) bool { return s.Waiting == 2 })
		check(t, errorOf(unhandled.Find(ctx, n, "other")))
	})
}

func TestOutbox_DebounceAndKey(t *testing.T) {
	everywhere(t, func(t *testing.T, d *database, cfg distgear.Config) {
		ctx := t.Context()
		n := newShop().join(t, cfg)
		box := open(t, outbox.Config{}, n, d.db)
		index := &distgear.Event[int, int]{Name: "index", Durable: true, On: func(_ context.Context, _ *distgear.Run, in int) (int, error) { return in, nil }}
		raise := func(tx *transaction, in int, id string, quiet time.Duration) error {
			return errorOf(index.RaiseIn(ctx, tx, in, distgear.ID(id), distgear.Key("ann"), distgear.Debounce{Key: "page", Quiet: quiet}))
		}

		d.commit(t, box, func(tx *transaction) error {
			return errors.Join(raise(tx, 1, "first", time.Hour), raise(tx, 2, "second", time.Hour), raise(tx, 2, "second", time.Hour))
		})
		d.commit(t, box, func(tx *transaction) error { return raise(tx, 3, "third", time.Millisecond) })
		check(t, n.Handle(index))
		awaitEmpty(t, box)

		for _, id := range []record.RunID{"first", "second", "third"} {
			run, err := index.Find(ctx, n, id)
			check(t, err)
			if got, err := run.Wait(ctx); got != 3 || run.ID() != "first" || err != nil {
				t.Errorf("raise %s has led to run %s, which returned %d, %v", id, run.ID(), got, err)
			}
		}
		if rec, err := n.FindRun(ctx, "first"); rec.Key != "ann" || err != nil {
			t.Errorf("the run has the key %q, %v", rec.Key, err)
		}
	})
}

// The ID of a raise that has joined another run cannot become that of a run, so the signal has nowhere to go.
func TestOutbox_SignalUnderTheIDOfAJoinedRaise(t *testing.T) {
	eachDriver(t, func(t *testing.T, d *database) {
		ctx := t.Context()
		n := newShop().join(t, onDisk(t))
		box := open(t, outbox.Config{}, n, d.db)
		unhandled := &distgear.Event[int, int]{Name: "unhandled", Durable: true}
		debounce := distgear.Debounce{Key: "page", Quiet: time.Hour}

		d.commit(t, box, func(tx *transaction) error {
			return errors.Join(
				errorOf(unhandled.RaiseIn(ctx, tx, 1, debounce)),
				errorOf(unhandled.RaiseIn(ctx, tx, 2, debounce, distgear.ID("joined"))),
				errorOf(unhandled.RaiseIn(ctx, tx, 3, distgear.Signal{Name: "add"}, distgear.ID("joined"))))
		})

		awaitStatus(t, box, "no row waits", func(s outbox.Status) bool { return s.Waiting == 0 })
		refused, err := box.Refused(ctx)
		check(t, err)
		if len(refused) != 1 || !strings.Contains(refused[0].Reason, "another input") {
			t.Errorf("refused: %+v", refused)
		}
	})
}
