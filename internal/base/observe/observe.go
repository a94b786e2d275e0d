// Package observe is what a node records about itself: counters for package metrics, and spans for
// package tracing. It knows neither Prometheus nor OpenTelemetry.
//
//	if meters.Enabled() {
//		meters.Commands.Of(kind).Record(outcome, began)
//	}
//
// # Guarantees
//
// Until a program asks for metrics or sets a tracer, each hook costs one comparison. The memory of
// the counters is bounded, whatever kinds a program invents.
//
// # Files
//
//	meters.go     the counters of a node
//	histogram.go  durations
//	trace.go      tracers, spans, and trace contexts as text
//	scope.go      what the context of a handler says about its command
package observe
