package blackboard

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"runtime/debug"
	"strings"
	"time"
)

const (
	defaultActionTimeout = time.Minute
	maxRatingTime        = 10 * time.Second // because no offer starts meanwhile
	maxNoteBytes         = 2 << 10
)

// A Source is a source of knowledge. Each event that one of its triggers names makes an
// offer to call Act. While that offer waits, a further event of the same kind about the
// same hypothesis takes the place of the first, and makes no second offer.
//
// Obsolete, Rate and Touches run on the controller, several at a time. They run again
// whenever the event's hypothesis or anything that they have read through tx changes, and
// once more in the action's transaction. They must not change the board, and their results
// should depend on nothing else.
type Source struct {
	Name string    // 1 to 128 bytes
	On   []Trigger // see Level.On

	// Obsolete reports whether the offer is to be dropped. An offer is also dropped when
	// its hypothesis is retracted later. Nil means only then.
	Obsolete func(tx *Tx, e Event) (bool, error)

	// Rate is the precondition, and says how promising the offer is: higher runs first.
	// At 0 or less the offer waits for a better rating, or is dropped if its event is
	// Retracted. Nil means 1.
	Rate func(tx *Tx, e Event) (float64, error)

	// Touches names, in up to 256 bytes, what the action will change. Offers of any sources
	// with the same name do not run at the same time. That only saves work: of two actions
	// that collide, one is overtaken anyway. Nil or an empty name means nothing.
	Touches func(e Event) string

	// Act is the action. Its changes count if nothing that it or the functions above have
	// read was changed meanwhile. Otherwise it is overtaken, and the offer is rated again.
	// Nil means that this node does not run the action; its offers wait for one that does.
	Act func(ctx context.Context, tx *Tx, e Event) error

	// Timeout limits an action, and a rating, which has at most 10 s. Time in which reads
	// wait for the hub does not count. After it the offer has failed, the context ends, and
	// the goroutine is left to itself. Zero means 1 min.
	Timeout time.Duration
}

// A Trigger names the events of one kind at one level.
type Trigger struct {
	Level string
	Kind  Kind // Posted, Changed, Retracted or Undermined
}

// An Event is a change of a hypothesis. [Level.Get] returns the hypothesis as it is now;
// the trace has it as it was.
type Event struct {
	Seq    uint64 `json:"seq"` // of its record in the trace
	Kind   Kind   `json:"kind"`
	Source string `json:"source,omitempty"` // that made the change; empty for Board.Update

	// The hypothesis.
	ID    ID     `json:"id"`
	Level string `json:"level"`
	Key   string `json:"key,omitempty"`
	Place Place  `json:"place,omitempty"`

	Lost ID `json:"lost,omitempty"` // for Undermined: the support that was retracted
}

// Strategies is the level of control. Sources and updates post, change and retract
// strategies like other hypotheses, and these events trigger sources too.
const Strategies = Level[Strategy]("strategy")

// A Strategy multiplies the ratings of offers by a weight, as long as it is on the board.
// The product of an offer's rating and all weights that apply is its priority.
//
// For a strategy that these fields cannot express, post a hypothesis at a level of your
// own, and read it in Rate.
type Strategy struct {
	// The offers to which it applies: those that match all fields that are not empty.
	Source string `json:"source,omitempty"`
	Level  string `json:"level,omitempty"`  // of the event
	Key    string `json:"key,omitempty"`    // of the event
	Region Place  `json:"region,omitempty"` // overlaps the place of the event

	Weight float64 `json:"weight"` // 0 holds the offers back
}

func (s *Strategy) appliesTo(o *Offer) bool {
	return (s.Source == "" || s.Source == o.Source) && (s.Level == "" || s.Level == o.Event.Level) &&
		(s.Key == "" || s.Key == o.Event.Key) && o.Event.Place.overlaps(s.Region)
}

// priorityOf returns the weighted rating of an offer.
func priorityOf(o *Offer, strategies []Hypothesis[Strategy]) float64 {
	priority := o.Rating
	for i := range strategies {
		if s := &strategies[i].Value; s.appliesTo(o) {
			priority = min(priority*s.Weight, math.MaxFloat64)
		}
	}
	return priority
}

func (s *Source) timeout() time.Duration { return cmp.Or(s.Timeout, defaultActionTimeout) }

// An assessment is what a source says about one of its offers.
type assessment struct {
	dropped string // why the offer is to be dropped; empty if it stays
	rating  float64
	touches string
}

// assess calls the functions of s other than Act.
func (s *Source) assess(tx *Tx, e Event) (a assessment, err error) {
	e = e.clone()
	if e.Kind != Retracted {
		if h, err := tx.load(e.ID); err != nil || h == nil {
			return assessment{dropped: "its hypothesis was retracted"}, err
		}
	}

	if s.Obsolete != nil {
		if obsolete, err := s.Obsolete(tx, e); err != nil || obsolete {
			return assessment{dropped: "obsolete"}, err
		}
	}

	a.rating = 1
	if s.Rate != nil {
		if a.rating, err = s.Rate(tx, e); err != nil {
			return a, err
		}
	}
	if math.IsNaN(a.rating) || math.IsInf(a.rating, 1) {
		return a, fmt.Errorf("the rating is %v", a.rating)
	}
	if a.rating = max(a.rating, 0); a.rating == 0 && e.Kind == Retracted {
		a.dropped = "rated 0"
	}

	if s.Touches != nil {
		a.touches = strings.ToValidUTF8(s.Touches(e), "?")
	}
	if len(a.touches) > maxHypothesisKey {
		return a, fmt.Errorf("the name of what it touches has %d bytes: at most %d", len(a.touches), maxHypothesisKey)
	}
	return a, nil
}

func (e Event) clone() Event {
	e.Place = append(Place(nil), e.Place...)
	return e
}

// A sourceError is a failure of the user's code. It wraps nothing: an error that the code
// has from objects of its own must not pass for one of the board's transaction.
type sourceError string

func (e sourceError) Error() string { return string(e) }

// supervise calls f, which is the user's code, on a goroutine of its own. It returns the
// failure of tx, the cause of ctx, or a sourceError. After an error f may still be running,
// so the caller must use neither tx nor what f writes.
func (tx *Tx) supervise(ctx context.Context, timeout time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	began := time.Now()
	result := make(chan error, 1) // the goroutine must not wait for a caller that has given up
	go func() {
		var err error = sourceError("it ended its goroutine")
		defer func() {
			if v := recover(); v != nil {
				err = sourceError(fmt.Sprintf("panic: %v\n\n%s", v, debug.Stack()))
			}
			result <- tx.fail(err)
		}()

		if err = f(ctx); err != nil {
			err = sourceError(err.Error())
		}
	}()

	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for {
		select {
		case err := <-result:
			if err != nil && ctx.Err() != nil {
				return context.Cause(ctx) // which is probably what f has returned
			}
			return err

		case <-ctx.Done():
			tx.close()
			return context.Cause(ctx)

		case <-timer.C:
			if left := timeout + tx.timeWaited() - time.Since(began); left > 0 {
				timer.Reset(left)
				continue
			}
			tx.close()
			cancel(context.DeadlineExceeded)
			return sourceError(fmt.Sprintf("it did not return within %v", timeout))
		}
	}
}

// shorten cuts a text down to what a record keeps.
func shorten(text string) string {
	if len(text) > maxNoteBytes {
		text = text[:maxNoteBytes] + "…"
	}
	return strings.ToValidUTF8(text, "?")
}
