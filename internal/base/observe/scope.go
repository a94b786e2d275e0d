package observe

import (
	"context"
	"log/slog"
	"strings"

	"github.com/distgear/distgear/internal/base/ids"
)

// A Scope is the part of a handler's context that logs, traces and a leaving node need. It is
// immutable, and the commands of a node that does not trace share their scopes.
type Scope struct {
	Operation Operation // Event, Action or Task
	Logger    *slog.Logger
	Tracer    Tracer // nil if the node does not trace
	Span      Span   // of the handler; nil without a Tracer

	Node       any  // the *distgear.Node on which the handler runs
	DurableRun bool // the handler is that of a durable event
}

type scopeKey struct{}

// ScopeOf returns the scope of the handler that ctx belongs to, or nil.
func ScopeOf(ctx context.Context) *Scope {
	s, _ := ctx.Value(scopeKey{}).(*Scope)
	return s
}

// Value is context.Context.Value for a context with this scope. s may be nil.
func (s *Scope) Value(key any) any {
	if _, ok := key.(scopeKey); ok {
		return s
	}
	if s == nil || s.Span == nil {
		return nil
	}
	return s.Span.Value(key)
}

// Start begins the span of the handler of a command, and returns the scope that contains it.
func (s *Scope) Start(key string, info SpanInfo) *Scope {
	info.Operation, info.Position = s.Operation, s.Locate(key)
	traced := *s
	traced.Span = s.Tracer.Start(info)
	return &traced
}

// A Position says what a command is a part of. Fields that do not apply are zero.
type Position struct {
	Run, Plan, Step, Task string
	Undo                  bool
}

// Locate returns the position of the command with the given idempotency key.
func (s *Scope) Locate(key string) Position {
	undo := strings.HasSuffix(key, "/undo")
	switch {
	case s.Operation == Task:
		return Position{Task: ids.Unmarked(key)}
	case s.Operation == Event && !undo:
		return Position{Run: ids.Unmarked(key)}
	}

	// The key of a step is run/plan/step/do. The ID of a nested run is such a key itself, with
	// #attempt after a retry, and the name of a step may have slashes.
	parts := strings.Split(key, "/")
	last := len(parts) - 1
	if last < 3 {
		return Position{}
	}

	plan := 1
	for i := 3; i+3 <= last; i++ {
		if parts[i] == "do" || strings.HasPrefix(parts[i], "do#") {
			plan = i + 1
		}
	}
	return Position{Run: strings.Join(parts[:plan], "/"), Plan: parts[plan], Step: ids.Unmarked(strings.Join(parts[plan+1:last], "/")), Undo: undo}
}

// Each calls f with the name and the value of each text that is set.
func (p *Position) Each(f func(name, value string)) {
	for _, field := range [...][2]string{{"run", p.Run}, {"plan", p.Plan}, {"step", p.Step}, {"task", p.Task}} {
		if field[1] != "" {
			f(field[0], field[1])
		}
	}
}
