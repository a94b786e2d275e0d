package txwork

import (
	"errors"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/fault"
)

// storedRow is the work in a row of feature level 9. Such rows lie in users' databases, so it must never change.
const storedRow = "\xb1\x00\x00\x84\x02\x02\x00\x19\x05\x01\x03a=b\x02\x03o-1\x05j\"hi\"\x05order\x00\x00"

func TestParse_StoredRow(t *testing.T) {
	row := []byte(storedRow)
	w, err := Parse(proto.RunsExecutor, row)
	if err != nil {
		t.Fatal(err)
	}
	if w.String() != "run o-1 of order" || string(w.Input) != `j"hi"` || w.Op.B != 2 || string(w.Encode()) != string(row) {
		t.Errorf("parsed %s with the input %q: %+v", w, w.Input, w.Op)
	}

	for end := range len(row) {
		if _, err := Parse(proto.RunsExecutor, row[:end]); !errors.Is(err, fault.ErrInvalid) {
			t.Errorf("the first %d bytes: %v", end, err)
		}
	}
}

func TestSpecAfter(t *testing.T) {
	var w Work
	w.Spec.NotBefore, w.Spec.Deadline = 1000, 5000
	for age, want := range map[time.Duration][2]int64{
		-time.Hour:      {1000, 5000}, // the database's clock was set back
		time.Second / 4: {750, 4750},
		2 * time.Second: {0, 3000},
		5 * time.Second: {60_000, 1},
	} {
		if s := w.SpecAfter(age); [2]int64{s.NotBefore, s.Deadline} != want {
			t.Errorf("after %v: not before %d, deadline %d; want %v", age, s.NotBefore, s.Deadline, want)
		}
	}
}
