package journal

import (
	"strings"
	"testing"
)

func TestTeller(t *testing.T) {
	var x Describer
	var told []string
	for i, u := range written(t) {
		at, lines, err := x.Describe(u)
		if err != nil || at.UnixNano() != 1_700_000_000_000_000_000+int64(i) {
			t.Fatalf("unit %d: %v, %v", i, at, err)
		}
		told = append(told, lines...)
	}
	want := `planned deploy
sent deploy/a to w1
reported deploy/a ok
sent deploy/b to w2
sent deploy/c to w1
value now
slept until 1969-12-31T23:59:59Z
reported deploy/b unknown
reported deploy/c failed, dirty
sent deploy/a undo to w1
ended deploy/c undo never ran
decided deploy/c
cancelled deploy
unwound deploy
stopped
adopted deploy
closed failed, clean
stored
forked deploy`
	if got := strings.Join(told, "\n"); got != want {
		t.Errorf("%s", got)
	}
	if _, _, err := x.Describe([]byte{99}); err == nil {
		t.Error("what cannot be read is told")
	}
	if _, lines, err := new(Describer).Describe(written(t)[1]); err != nil || lines[0] != "reported" {
		t.Errorf("of a plan that never began: %q, %v", lines, err)
	}
	if at := StartTime(written(t)); at.UnixNano() != 1_700_000_000_000_000_000 {
		t.Error(at)
	}
	if !StartTime(nil).IsZero() || !StartTime([][]byte{{99}}).IsZero() {
		t.Error("nothing began some time")
	}
}
