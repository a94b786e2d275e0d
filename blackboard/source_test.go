package blackboard

import (
	"context"
	"errors"
	"math"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear/shared"
)

// TestSource_FailureLosesNothing: the function of a source fails for one of three inputs, until it is mended.
func TestSource_FailureLosesNothing(t *testing.T) {
	var release chan struct{} // of the running subtest
	faults := map[string]func(tx *Tx) error{
		"no luck":                  func(*Tx) error { return errors.New("no luck") },
		"panic: out of ideas":      func(*Tx) error { panic("out of ideas") },
		"it ended its goroutine":   func(*Tx) error { runtime.Goexit(); return nil },
		shared.ErrConflict.Error(): func(*Tx) error { return shared.ErrConflict }, // of the source's own objects
		"belief 2 is not": func(tx *Tx) error {
			outputs.Post(tx, number{Belief: 2})
			return nil
		},
		"it did not return within": func(tx *Tx) error {
			<-release
			_, err := knobs.Find(tx) // long after its transaction
			outputs.Post(tx, number{})
			return err
		},
	}

	for want, fault := range faults {
		for _, in := range []string{"Act", "Rate"} {
			t.Run(in+"/"+want, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					release = make(chan struct{})
					b := alone(t)
					bad := post(t, b, inputs, numbers(3)...)[1]
					var mended atomic.Bool
					failing := func(_ context.Context, tx *Tx, e Event) error {
						if e.ID != bad || mended.Load() {
							return nil
						}
						return fault(tx)
					}

					s := after(echo(), failing)
					if in == "Rate" {
						s = echo()
						s.Rate = func(tx *Tx, e Event) (float64, error) { return 1, failing(t.Context(), tx, e) }
					}

					status, err := b.Run(t.Context(), configOf(s))
					if !errors.Is(err, ErrFailed) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), `source "echo"`) {
						t.Errorf("Run: %v", err)
					}
					close(release)
					synctest.Wait()
					if agenda := snapshot(t, b).Agenda; status.Failed != 1 || len(find(t, b, outputs)) != 2 || !strings.Contains(agenda[0].Failure, want) {
						t.Errorf("%+v\n%+v", status, agenda)
					}

					mended.Store(true)
					check(t, b.Resume(t.Context()))
					if status := run(t, b, configOf(s)); status.Steps != 3 || len(find(t, b, outputs)) != 3 {
						t.Errorf("after Resume: %+v", status)
					}
				})
			})
		}
	}
}

func TestSource_BadRatings(t *testing.T) {
	for want, rate := range map[string]func(*Tx, Event) (float64, error){
		"the rating is NaN":  func(*Tx, Event) (float64, error) { return math.NaN(), nil },
		"the rating is +Inf": func(*Tx, Event) (float64, error) { return math.Inf(1), nil },
		"only an action":     func(tx *Tx, e Event) (float64, error) { tx.Retract(e.ID); return 1, nil },

		// The controller hears yes, and the worker no.
		"overtaken 100 times": func(tx *Tx, _ Event) (float64, error) {
			return float64(1 - min(len(tx.source), 1)), nil
		},
	} {
		b, s := alone(t), echo()
		s.Rate = rate
		post(t, b, inputs, numbers(1)...)
		if _, err := b.Run(t.Context(), configOf(s)); !errors.Is(err, ErrFailed) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestUntil_PanicStopsTheBoard(t *testing.T) {
	b := alone(t)
	s, err := b.Run(t.Context(), Config{Until: func(*Tx) (bool, error) { panic("when?") }})
	if !errors.Is(err, ErrFailed) || !strings.Contains(err.Error(), "the stop condition: panic: when?") || s.State != StateStopped {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestSupervise_WaitingForTheHubDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tx := new(Tx)
		err := tx.supervise(t.Context(), time.Second, func(context.Context) error {
			tx.mu.Lock()
			tx.waited = time.Minute
			tx.mu.Unlock()
			time.Sleep(time.Minute)
			return nil
		})
		check(t, err)
	})
}
