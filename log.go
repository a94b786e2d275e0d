package distgear

import (
	"context"
	"log/slog"

	"github.com/distgear/distgear/internal/base/observe"
)

// Logger returns the [Config.Logger] of the node whose handler got ctx. Its lines carry those of
// the attributes run, plan, step, undo, task, trace_id and span_id that apply to the handler:
//
//	distgear.Logger(ctx).Info("mounted", "volume", v) // … run=deploy-7 plan=1 step=mount volume=data
//
// Outside of handlers it returns [slog.Default].
func Logger(ctx context.Context) *slog.Logger {
	scope := observe.ScopeOf(ctx)
	if scope == nil {
		return slog.Default()
	}

	h := scope.Logger.Handler()
	if wrapper, ok := h.(logHandler); ok { // it would add the attributes a second time
		h = wrapper.Handler
	}
	return slog.New(h.WithAttrs(logAttrs(ctx, scope)))
}

// LogHandler wraps h so that the lines that are logged with the context of a handler, as by
// [slog.InfoContext], carry the attributes of [Logger]. It is for code that does not know DistGear:
//
//	slog.SetDefault(slog.New(distgear.LogHandler(slog.NewJSONHandler(os.Stderr, nil))))
//
// Here h must not be the handler that slog starts with, which writes to the default logger itself.
func LogHandler(h slog.Handler) slog.Handler { return logHandler{h} }

type logHandler struct{ slog.Handler }

// Handle implements slog.Handler.
func (h logHandler) Handle(ctx context.Context, r slog.Record) error {
	if scope := observe.ScopeOf(ctx); scope != nil {
		r = r.Clone()
		r.AddAttrs(logAttrs(ctx, scope)...)
	}
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return logHandler{h.Handler.WithAttrs(attrs)}
}

// WithGroup implements slog.Handler.
func (h logHandler) WithGroup(name string) slog.Handler { return logHandler{h.Handler.WithGroup(name)} }

func logAttrs(ctx context.Context, scope *observe.Scope) (attrs []slog.Attr) {
	position := scope.Locate(IdempotencyKey(ctx))
	position.Each(func(name, value string) { attrs = append(attrs, slog.String(name, value)) })
	if position.Undo {
		attrs = append(attrs, slog.Bool("undo", true))
	}

	if traceID, spanID, _, _ := observe.TraceFields(observe.Outgoing(ctx, scope.Tracer)); traceID != "" {
		attrs = append(attrs, slog.String("trace_id", traceID), slog.String("span_id", spanID))
	}
	return attrs
}
