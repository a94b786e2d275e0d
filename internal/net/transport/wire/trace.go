package wire

import "math"

// traceSlot marks a report that carries the trace context of the command after it. No command has
// this slot, so older endpoints ignore the report. A frame of a new type would make them drop the
// rest of the message, and the flags of a command are all taken.
const traceSlot = math.MaxInt32

// appendTrace appends the frame that precedes a command with a trace context.
func appendTrace(b []byte, trace string) []byte {
	return AppendReport(b, traceSlot, 0, &Report{Payload: []byte(trace)})
}

// nextTraced replaces f, which appendTrace wrote, with the command that follows it.
func (r *Reader) nextTraced(f *Frame) bool {
	if rest := r.in.Rest(); len(rest) == 0 || Type(rest[0]) != TCommand && Type(rest[0]) != TSend {
		return true // a report that nobody waits for
	}

	trace := f.Report.Payload
	ok := r.Next(f)
	f.Trace = trace
	return ok
}
