// Package must has the assertions of tests that use the public API. Each one ends the test if it
// fails, so only the test's own goroutine may call it.
//
//	f := must.Raise(t, n, order, "desk")
//	must.Equal(t, "the result", must.Result(t, f), 42)
//	must.Fail(t, n.RetryRun(ctx, f.ID()), distgear.ErrInvalid, "it is ok")
package must

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

// OK asserts that err is nil.
func OK(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Fail asserts that err is or wraps want, and that its message contains each of the texts.
func Fail(t testing.TB, err, want error, texts ...string) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, want %v", err, want)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Fatalf("the error does not say %q: %v", text, err)
		}
	}
}

// Equal asserts that got equals want.
func Equal[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %.2000s, want %.2000s", what, fmt.Sprint(got), fmt.Sprint(want)) // a value may have megabytes
	}
}

// Raise raises an event, and asserts that the raise is accepted.
func Raise[In, Out any](t testing.TB, n *distgear.Node, e *distgear.Event[In, Out], in In, opts ...distgear.RaiseOption) *distgear.Future[Out] {
	t.Helper()
	f, err := e.Raise(t.Context(), n, in, opts...)
	OK(t, err)
	return f
}

// A Future is the future of a run or of a task.
type Future[Out any] interface {
	Wait(ctx context.Context) (Out, error)
}

// Result waits for a run or a task, asserts that it succeeds, and returns its result.
func Result[Out any](t testing.TB, f Future[Out]) Out {
	t.Helper()
	out, err := f.Wait(t.Context())
	OK(t, err)
	return out
}

// FindRun asserts that a run exists, and returns its record.
func FindRun(t testing.TB, n *distgear.Node, id record.RunID) record.Run {
	t.Helper()
	rec, err := n.FindRun(t.Context(), id)
	OK(t, err)
	return rec
}
