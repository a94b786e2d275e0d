package proto

import (
	"bytes"
	"testing"

	"github.com/distgear/distgear/internal/base/binenc"
)

// Next is as in the releases without extensions, so it shows what their readers make of a trailer.
func TestTrailer_IsNoOperationOrOutput(t *testing.T) {
	for _, size := range []int{0, 1, 124, 125, 126, 20_000} {
		extension := binenc.AppendUintField(binenc.AppendField(nil, 99, make([]byte, size)), TagStored, 77)
		op := Op{Verb: VerbQueuePut, Handle: 1, Val: AppendStored(nil, 5)} // a value is never taken for the trailer

		plain := AppendOp(AppendEntry(nil, &Entry{Type: EntryOps, Session: 2}), &op)
		if e, err := ParseEntry(plain); err != nil || e.Stored() != 0 {
			t.Fatalf("without a trailer: %d, %v", e.Stored(), err)
		}
		e, err := ParseEntry(AppendTrailer(plain, extension))
		if err != nil || e.Stored() != 77 || !e.Next(&op) || e.Next(&op) {
			t.Errorf("entry with a field of %d bytes: %v", size, err)
		}

		f, err := ParseFrame(AppendTrailer(AppendFrame(nil, &Frame{Type: FrameOutputs}), extension))
		if err != nil || f.Full || !bytes.Equal(f.Extension(), extension) || f.Next(&Output{}) {
			t.Errorf("frame with a field of %d bytes: %v", size, err)
		}
	}
}
