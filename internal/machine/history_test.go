package machine

import (
	"fmt"
	"slices"
	"testing"
)

// A randomHistory is one sequence of random steps that a test applies to a machine and to its model.
type randomHistory struct {
	t    *testing.T
	seed uint64
	step int
	did  string // describes the current step

	got, want *Out[None] // the effects of the current step, of the machine and of the model
	asked     []Who      // the requests that may still wait
}

// play calls step the given number of times, with a new request number each time. After each call it
// compares the effects, and asks mismatch whether the states differ.
func (h *randomHistory) play(steps int, step func(req uint64), mismatch func() error) {
	h.t.Helper()
	for h.step = range steps {
		h.got.Reset()
		h.want.Reset()
		step(uint64(h.step + 1))

		if !slices.Equal(h.got.Effects, h.want.Effects) {
			h.fatalf("\n got %v\nwant %v", h.got.Effects, h.want.Effects)
		}
		if err := mismatch(); err != nil {
			h.fatalf("%v", err)
		}
	}
}

// describe names the current step for a failure.
func (h *randomHistory) describe(format string, args ...any) { h.did = fmt.Sprintf(format, args...) }

// recent returns the request that lies so far before the last one, or else the first.
func (h *randomHistory) recent(back int) Who { return h.asked[max(0, len(h.asked)-1-back)] }

type restorable interface {
	AppendBinary(b []byte) []byte
	Restore(b []byte) error
}

// restore fills an empty machine from the snapshot of another, and checks that both then have the
// same snapshot.
func (h *randomHistory) restore(from, empty restorable) {
	h.t.Helper()
	h.describe("restore")
	snapshot := from.AppendBinary(nil)
	if err := empty.Restore(snapshot); err != nil {
		h.fatalf("%v: %+v", err, from)
	}
	if again := empty.AppendBinary(nil); !slices.Equal(again, snapshot) {
		h.fatalf("%x restored as %x", snapshot, again)
	}
}

func (h *randomHistory) fatalf(format string, args ...any) {
	h.t.Helper()
	h.t.Fatalf("seed %d step %d, %s: %s", h.seed, h.step, h.did, fmt.Sprintf(format, args...))
}
