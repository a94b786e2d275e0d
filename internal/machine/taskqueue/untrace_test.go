package taskqueue

import (
	"bytes"
	"testing"
)

func TestWithoutTraces(t *testing.T) {
	traced, batched := Spec{ID: "a", Kind: "k"}, Spec{ID: "b", Kind: "k", Batch: "night"}
	input := []byte(traceMark + "in an input")
	want := AppendSpec(AppendSpec(nil, &traced, nil, input), &batched, nil, nil)
	if got, had := WithoutTraces(want); had || !bytes.Equal(got, want) {
		t.Errorf("without traces: %q, %t", got, had)
	}

	traced.SetTrace("00-1-2-01")
	if got, had := WithoutTraces(AppendSpec(AppendSpec(nil, &traced, nil, input), &batched, nil, nil)); !had || !bytes.Equal(got, want) {
		t.Errorf("with a trace: %q, %t; want %q", got, had, want)
	}
}
