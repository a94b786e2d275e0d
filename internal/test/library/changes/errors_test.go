package changes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/record"
)

type declinedError struct {
	Code  string
	cause error
}

func (e *declinedError) Error() string          { return "declined: " + e.Code }
func (e *declinedError) Unwrap() error          { return e.cause }
func (e *declinedError) RegisteredName() string { return "declined" }

// failures returns the errors of an action as a call on its own node and on another, as a step that is replayed, and as
// a task of each class.
func failures(s *site, a *distgear.Action[int, int]) map[string]error {
	t, ctx, errs := s.t, s.t.Context(), map[string]error{}
	order := &distgear.Event[int, int]{Name: "order", Durable: true, On: func(ctx context.Context, r *distgear.Run, in int) (int, error) {
		_, err := a.Run(ctx, r, distgear.Any(), in)
		if err := testkit.ReceiveSignal(ctx, r, "go", nil); err != nil {
			return 0, err
		}
		errs["replayed step"] = err
		return 0, err
	}}
	worker := s.work(1, a)
	must.OK(t, worker.Handle(a))
	s.join(order)

	_, errs["local call"] = a.Call(ctx, worker, distgear.Any(), 0)
	_, errs["call"] = a.Call(ctx, s.hub, distgear.Any(), 0)

	run := must.Raise(t, s.hub, order, 0, distgear.ID("a"))
	s.await("a", record.Waiting)
	s.signal("a", "go", nil)
	_, errs["run"] = run.Wait(ctx)

	for name, ex := range map[string]*executor.Executor{"durable task": jobsOf(s.hub), "task": executor.Config{}.New(s.join(), "jobs")} {
		task, err := executor.Submit(ctx, ex, a, 0, executor.ID(name[:1]))
		must.OK(t, err)
		_, errs[name] = task.Wait(ctx)
	}
	return errs
}

func failing(err error) *distgear.Action[int, int] {
	return &distgear.Action[int, int]{Name: "charge", Do: func(context.Context, int) (int, error) { return 0, err }}
}

func TestErrors_AsFindsARegisteredType(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		for way, err := range failures(s, failing(fmt.Errorf("bank: %w", &declinedError{"funds", io.EOF}))) {
			if e, ok := errors.AsType[*declinedError](err); !ok || e.Code != "funds" || !errors.Is(err, io.EOF) {
				t.Errorf("%s: found %v in %v", way, e, err)
			}
			if _, ok := errors.AsType[quoteError[int]](err); ok {
				t.Errorf("%s: found another type in %v", way, err)
			}
		}
	})
}

func TestErrors_SayWhyAValueDoesNotTravel(t *testing.T) {
	inSite(t, func(t *testing.T, s *site) {
		a := failing(quoteError[error]{io.EOF})
		_, err := a.Call(t.Context(), s.join(a), distgear.Any(), 0)
		must.Fail(t, err, quoteError[error]{}, "errors.As will not find")
	})
}

func TestErrors_SayWhyTheyWereNotRetried(t *testing.T) {
	const note = "not retried despite Retries: the attempt may have had effects; make the action Idempotent, or mark the error with distgear.Clean"
	for name, c := range map[string]struct {
		err        error
		retries    int
		idempotent bool
		notes      int
	}{
		"plain":      {io.EOF, 2, false, 1},
		"no retries": {io.EOF, 0, false, 0},
		"idempotent": {io.EOF, 2, true, 0},
		"clean":      {distgear.Clean(io.EOF), 2, false, 0},
		"permanent":  {distgear.Permanent(io.EOF), 2, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(t *testing.T, s *site) {
				a := failing(c.err)
				a.Retries, a.Idempotent = c.retries, c.idempotent
				for way, err := range failures(s, a) {
					if !errors.Is(err, io.EOF) || strings.Count(err.Error(), note) != c.notes {
						t.Errorf("%s: %v", way, err)
					}
				}
				must.Equal(t, "notes for operators", strings.Count(s.awaitTask("d", "failed").Error, note), c.notes)
			})
		})
	}
}
