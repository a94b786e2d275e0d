package wire

import (
	"bytes"
	"testing"
)

func TestTrace_IsAReportBeforeAnUnchangedCommand(t *testing.T) {
	plain := AppendCommand(nil, 1, 2, &Command{Kind: "k"})
	traced := AppendCommand(nil, 1, 2, &Command{Kind: "k", Trace: "t"})
	if want := append(AppendReport(nil, 1<<31-1, 0, &Report{Payload: []byte("t")}), plain...); !bytes.Equal(traced, want) {
		t.Errorf("got %q, want %q", traced, want)
	}

	r, _ := Read(bytes.Join([][]byte{AppendHeader(nil, 1, "a"), traced, plain}, nil))
	for _, want := range []string{"t", ""} {
		if f := new(Frame); !r.Next(f) || f.Type != TCommand || string(f.Trace) != want {
			t.Errorf("want a command with the trace %q: %+v", want, f)
		}
	}
}
