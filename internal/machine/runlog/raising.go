package runlog

import (
	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// Raising is what a raise says about its run beyond a taskqueue.Spec. The zero value says nothing. Any other
// needs proto.LevelWorkflows.
type Raising struct {
	Labels string // "name=value", sorted by name and joined by newlines
	Signal string // an encoded Message: the raise signals the run if that is open

	// SignalSums are the Message.Sums of Signal. They are not within it, because a hub of release 0.5.0 would refuse
	// that, and an outbox cannot ask for the feature level.
	SignalSums taskqueue.Sums

	Debounce Debounce

	// Sums stand for the checksum of a sealed input, which differs at each raise. Each has eight bytes. A new run
	// gets the first, and the raise repeats a run that has any of them.
	Sums string

	// ValueSums recognize the input in any spelling, and in any version of its type. Only a raise with a chosen ID has
	// them, and they count from proto.LevelStrict on.
	ValueSums taskqueue.Sums
}

// The tags of an encoded Raising. They are in the log.
const (
	tagRaisingLabels = 1 + iota
)

const tagRaisingSignal = 20

// Extension returns the encoded fields, or nil for the zero value.
func (r *Raising) Extension() (b []byte) {
	if r.Labels != "" {
		b = binenc.AppendField(b, tagRaisingLabels, r.Labels)
	}
	if r.Signal != "" {
		b = binenc.AppendField(b, tagRaisingSignal, r.Signal)
	}
	b = appendSums(b, tagRaisingSignalSums, r.SignalSums)
	if r.Sums != "" {
		b = binenc.AppendField(b, tagRaisingSums, r.Sums)
	}
	return r.Debounce.appendFields(appendSums(b, tagValueSums, r.ValueSums))
}

// CutRaising parses the length and the Extension with which a submission begins, and returns the rest.
func CutRaising(submission []byte) (r Raising, rest []byte, ok bool) {
	x := binenc.NewReader(submission)
	extension := x.Bytes()

	labels, _ := binenc.Field(extension, tagRaisingLabels)
	r.Labels = string(labels)
	signal, _ := binenc.Field(extension, tagRaisingSignal)
	r.Signal = string(signal)
	r.SignalSums, r.ValueSums = sumsField(extension, tagRaisingSignalSums), sumsField(extension, tagValueSums)
	r.Debounce = parseDebounce(extension)
	sums, _ := binenc.Field(extension, tagRaisingSums)
	r.Sums = string(sums)
	return r, x.Rest(), !x.Bad()
}
