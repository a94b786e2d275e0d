package relay

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func frameOf(kind protocol.Kind, body []byte) []byte {
	return (&protocol.Message{Kind: kind, Body: body}).Append(nil)
}

func TestEchoFilter_DropsOnlyLeases(t *testing.T) {
	echo, small := frameOf(protocol.Lease, nil), frameOf(protocol.Sync, nil)
	large := frameOf(protocol.Changes, bytes.Repeat(echo, 3000))
	stream, want := slices.Concat(echo, small, echo, echo, large, small, echo, echo[:7]), slices.Concat(small, large, small)

	for _, size := range []int{1, 3, 5, 17, 4096, len(stream)} {
		var pieces []io.Reader
		for piece := range slices.Chunk(stream, size) {
			pieces = append(pieces, bytes.NewReader(piece))
		}
		if got, err := io.ReadAll(newEchoFilter(io.MultiReader(pieces...), new(copyWatch))); err != nil || !bytes.Equal(got, want) {
			t.Errorf("in pieces of %d: %d bytes, want %d: %v", size, len(got), len(want), err)
		}
	}
	if err := iotest.TestReader(newEchoFilter(bytes.NewReader(stream), new(copyWatch)), want); err != nil {
		t.Errorf("%.200v", err)
	}
}

func TestEchoFilter_HoldsNothingBack(t *testing.T) {
	echo, want := frameOf(protocol.Lease, nil), slices.Concat(frameOf(protocol.Changes, nil), frameOf(protocol.Sync, nil))
	for size := range len(echo) + 1 {
		// A second read of the source would return io.EOF.
		n, err := newEchoFilter(bytes.NewReader(slices.Concat(want, echo[:size])), new(copyWatch)).Read(make([]byte, 100))
		if n != len(want) || err != nil {
			t.Errorf("before %d bytes of an echo: %d bytes, %v", size, n, err)
		}
	}
}

func TestEchoFilter_HearsEchoes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		defer w.Close()
		f := newEchoFilter(r, new(copyWatch))
		if before := f.heard(); f.heard() == before {
			t.Error("a copy counts as silent while nobody listens")
		}

		go func() { _, _ = io.ReadAll(f) }()
		synctest.Wait()
		before := f.heard()
		if f.heard() != before {
			t.Error("a silent copy was heard")
		}

		_, _ = w.Write(frameOf(protocol.Lease, nil))
		if synctest.Wait(); f.heard() == before {
			t.Error("an echo was not heard")
		}
	})
}
