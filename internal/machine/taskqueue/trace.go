package taskqueue

import "strings"

// traceMark precedes the trace context of a task: in Spec.Batch, and after the key in a grant.
// Older hubs and nodes refuse a field that they do not know, but accept any text in these two. See
// docs/adr/observability.md.
const traceMark = "\x00trace "

// SetTrace makes the ledger keep a trace context with the task, unless the task belongs to a batch.
func (s *Spec) SetTrace(trace string) {
	if trace != "" && s.Batch == "" && len(traceMark)+len(trace) <= maxText {
		s.Batch = traceMark + trace
	}
}

// joinsBatch reports whether the task is counted in a batch. A trace context needs none. But older
// replicas make one, which outlives a task with a short Retain, and all must agree on Unused.
func (s *Spec) joinsBatch() bool {
	return s.Batch != "" && (s.Retain != 0 || !strings.HasPrefix(s.Batch, traceMark))
}

// Trace returns the trace context of the task; empty: it has none.
func (t *Task[V]) Trace() string {
	if t.rare == nil || !strings.HasPrefix(t.rare.batchName, traceMark) {
		return ""
	}
	return t.rare.batchName[len(traceMark):]
}

// keyWithTrace returns the text that carries Key and Trace.
func (g *Grant) keyWithTrace() string {
	if g.Trace == "" {
		return g.Key
	}
	return g.Key + traceMark + g.Trace
}

// splitKey is the inverse of keyWithTrace, applied to Key.
func (g *Grant) splitKey() {
	if key, trace, _ := strings.Cut(g.Key, traceMark); trace != "" {
		g.Key, g.Trace = key, trace
	}
}
