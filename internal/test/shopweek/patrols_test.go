package shopweek

import (
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
)

// patrolTime is longer than the interval of the patrols' schedules, so without a policy their runs would overlap.
const patrolTime = 1200 * time.Millisecond

// patrols returns the policies of the schedules by their names, which are also the IDs of their pages.
func patrols() map[string]schedule.Overlap {
	return map[string]schedule.Overlap{"patrol-skip": schedule.Skip, "patrol-wait": schedule.Wait}
}

func (s *shop) handlePatrol(ctx context.Context, r *distgear.Run, o order) (int, error) {
	begin := distgear.Plan{Name: "begin"}
	if _, err := resultOf(ctx, r, &begin, s.step(&begin, r, unlock, o)); err != nil {
		return 0, err
	}
	if err := r.Sleep(ctx, patrolTime); err != nil {
		return 0, err
	}

	end := distgear.Plan{Name: "end"}
	return resultOf(ctx, r, &end, s.step(&end, r, lock, o))
}

// declarePatrols declares the schedules, as a program does at each start.
func (w *week) declarePatrols() {
	for name, overlap := range patrols() {
		deliver(w, "schedules", name, func(ctx context.Context) (struct{}, error) {
			return struct{}{}, schedule.EveryWith(ctx, w.front, name, "@every 1s", w.shop.patrol, order{ID: name, Address: secret}, schedule.Config{Overlap: overlap})
		})
	}
}

// removePatrols removes each schedule when it has shown that a second run follows the first.
func (w *week) removePatrols() {
	for name := range patrols() {
		w.await(name+" has had two runs", func() bool { return len(w.book.page(name).with(unlock, done)) >= 2 })
		if err := schedule.Remove(w.ctx, w.front, name); err != nil && w.ctx.Err() == nil {
			w.t.Errorf("removing %s: %v", name, err)
		}
	}
}

func (w *week) patrolRuns(name string) map[string]record.Run {
	return w.search(record.Query{Labels: map[string]string{"schedule": name}})
}

func (w *week) awaitPatrols() {
	for name := range patrols() {
		for id := range w.patrolRuns(name) {
			w.awaitEnd(id)
		}
	}
}

// judgePatrols checks that each run of a schedule has locked up before the next one has unlocked.
func (w *week) judgePatrols(v *verdict) {
	for name := range patrols() {
		var faults []string
		entries, runs := w.book.page(name), w.patrolRuns(name)
		if len(entries) != 2*len(runs) {
			faults = append(faults, fmt.Sprintf("its %d runs have %d entries in the book, want two each", len(runs), len(entries)))
		}

		for i := 0; i+1 < len(entries); i += 2 {
			if first, second := entries[i], entries[i+1]; first.What != unlock || second.What != lock || first.Run != second.Run {
				faults = append(faults, fmt.Sprintf("the %s of %s is followed by the %s of %s", first.What, first.Run, second.What, second.Run))
				break
			}
		}
		for id, rec := range runs {
			if rec.State != record.OK {
				faults = append(faults, fmt.Sprintf("%s is %s: %s", id, rec.State, rec.Error))
			}
		}
		w.report(v, name, faults)
	}
}
