package runlog

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
)

// A suspended run waits for signals by their names, and for all else by names that begin with NUL, as those
// of users never do.
const (
	// WaitDecision is the wait of a run with a stuck step, and the name of the signal with an operator's
	// decision.
	WaitDecision = "\x00decides"

	// WaitChild is the wait of a run for one of Suspension.Children.
	WaitChild = "\x00child"

	// WaitChecked is among the waits of a run that has no journal, if its owner checks stored values. Nothing ends it.
	WaitChecked = "\x00checked"

	// BegunEarlier is the signal that a run without a journal gets when it wakes from a wait that lacks WaitChecked. Its
	// next owner could not tell otherwise that an earlier release has begun it.
	BegunEarlier = "\x00begun earlier"

	waitWorkerPrefix = "\x00worker "
)

// IsUserSignal reports whether a signal or a wait has a name that a program has chosen.
func IsUserSignal(name string) bool { return !strings.HasPrefix(name, "\x00") }

// WaitWorker returns the wait for a node that handles a kind and has labels of the form "key=value".
func WaitWorker(kind string, labels []string) string {
	return strings.Join(append([]string{waitWorkerPrefix + kind}, slices.Sorted(slices.Values(labels))...), "\x00")
}

// ParseWaitWorker is the inverse of WaitWorker. ok is false for any other wait.
func ParseWaitWorker(wait string) (kind string, labels []string, ok bool) {
	rest, ok := strings.CutPrefix(wait, waitWorkerPrefix)
	parts := strings.Split(rest, "\x00")
	return parts[0], parts[1:], ok
}

// Suspension is what the owner of a run adds to an entry with the reason Suspended. It travels beside the
// entry, where older hubs do not look.
type Suspension struct {
	// Children are the numbers of the runs whose end wakes the run, in ascending order. The owner lists each
	// child whose outcome it has not journaled, so an end that overtakes the entry is not missed.
	Children []uint64

	// KnowsCancel says that the owner has acted on the run's cancellation, and waits all the same.
	KnowsCancel bool
}

// AppendSuspension appends a suspension. The zero value takes no bytes.
func AppendSuspension(b []byte, s *Suspension) []byte {
	if !s.KnowsCancel && len(s.Children) == 0 {
		return b
	}

	b = binenc.AppendBool(b, s.KnowsCancel)
	previous := uint64(0)
	for _, number := range s.Children {
		b, previous = binary.AppendUvarint(b, number-previous), number
	}
	return b
}

// ParseSuspension is the inverse of AppendSuspension.
func ParseSuspension(b []byte) (s Suspension, ok bool) {
	if len(b) == 0 {
		return s, true
	}

	r := binenc.NewReader(b)
	s.KnowsCancel = r.Bool()
	for number := uint64(0); len(r.Rest()) > 0; {
		number += r.Uvarint()
		s.Children = append(s.Children, number)
	}
	return s, r.End()
}
