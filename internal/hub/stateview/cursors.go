package stateview

// This file keeps the walks that clients have begun, and hands out their cursors.

import (
	"crypto/rand"
	"slices"
	"sync"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
)

// mostWalks bounds the memory. No client says when it gives up a walk, so a further one ends the one that has rested longest.
const mostWalks = 16

// Walks has the searches and the counts of sizes that are under way at one hub. The zero value is ready to use.
type Walks struct {
	mu   sync.Mutex
	open []*openWalk // the one that has rested longest first
}

type openWalk struct {
	question status.StateRequest // without its cursor and its limit
	stepper                      // nil after the last step

	// The answer to the cursor last is kept, since a client repeats a request whose answer it has lost.
	last, next string
	answer     status.StateAnswer
}

// A stepper is a search or a count.
type stepper interface {
	// step does the work of one call. Unless it has ended, its answer has the cursor next.
	step(r *reader, q status.StateRequest, next string) (a status.StateAnswer, hasEnded bool)
}

// Step answers a request with the verb status.SearchState or status.CountSizes.
func (w *Walks) Step(in *coordinator.Inspection, q status.StateRequest) status.StateAnswer {
	w.mu.Lock()
	defer w.mu.Unlock()

	o, err := w.take(q)
	if err == nil && (q.After == "" || q.After == o.next) {
		err = read(in, func(r *reader) {
			var hasEnded bool
			o.last, o.next = q.After, rand.Text()
			if o.answer, hasEnded = o.step(r, q, o.next); hasEnded {
				o.stepper, o.next = nil, ""
			}
		})
	}
	if err != nil {
		return status.StateAnswer{Error: err}
	}

	if o.last != "" || o.next != "" {
		w.makeRoom()
		w.open = append(w.open, o)
	}
	return o.answer
}

// take begins a walk, or removes the one with the cursor of a request from the list.
func (w *Walks) take(q status.StateRequest) (*openWalk, *status.StateError) {
	cursor := q.After
	q.After, q.Limit = "", 0
	switch {
	case cursor == "" && q.Verb == status.CountSizes:
		return &openWalk{question: q, stepper: new(count)}, nil
	case cursor == "":
		return &openWalk{question: q, stepper: new(search)}, nil
	}

	i := slices.IndexFunc(w.open, func(o *openWalk) bool { return o.last == cursor || o.next == cursor })
	if i < 0 {
		return nil, status.StateErrorf(status.Conflict, "the hub does not know this cursor: another hub has taken over, "+
			"or %d other searches have run since; start again without a cursor", mostWalks)
	}
	o := w.open[i]
	if o.question != q {
		return nil, status.StateErrorf(status.BadRequest, "the cursor belongs to another state, path or text")
	}
	w.open = slices.Delete(w.open, i, i+1)
	return o, nil
}

// makeRoom prefers a walk that has ended.
func (w *Walks) makeRoom() {
	if len(w.open) == mostWalks {
		i := max(slices.IndexFunc(w.open, func(o *openWalk) bool { return o.stepper == nil }), 0)
		w.open = slices.Delete(w.open, i, i+1)
	}
}

// Forget ends the walks through a state that is dropped. Another of its name would have other objects under the same IDs.
func (w *Walks) Forget(state string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.open = slices.DeleteFunc(w.open, func(o *openWalk) bool { return o.question.Name == state })
}
