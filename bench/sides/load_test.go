package sides

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPayloads(t *testing.T) {
	seen := map[string]bool{}
	for caller := range 3 {
		for i, s := range payloadRing(caller) {
			o := string(orderBytes(caller, i))
			if len(s) != payloadSize || len(o) != payloadSize {
				t.Errorf("caller %d, %d: %d and %d bytes, not %d", caller, i, len(s), len(o), payloadSize)
			}
			if seen[s] || seen[o] {
				t.Errorf("caller %d, %d: a payload for the second time", caller, i)
			}
			seen[s], seen[o] = true, true
		}
	}
}

func TestPlanByHand(t *testing.T) {
	if v, err := planByHand(7, func(x int64) (int64, error) { return x + 1, nil }); err != nil || v != planResult(7) {
		t.Errorf("planByHand: %d, %v; planResult: %d", v, err, planResult(7))
	}
}

func TestOneWayNoticesWhatIsWrong(t *testing.T) {
	nothing := func() error { return nil }
	sp := spec{Count: 100}
	var right sink
	if _, err := measureOneWay(sp, &right, func(v int64) error { right.receive(v); return nil }, nothing); err != nil {
		t.Error(err)
	}
	var twice sink // 7 came twice, 8 never: the number of arrivals alone would not tell
	_, err := measureOneWay(sp, &twice, func(v int64) error {
		if v == 8 {
			v = 7
		}
		twice.receive(v)
		return nil
	}, nothing)
	if err == nil {
		t.Error("a duplicate in a lost number's place was not noticed")
	}
}

func TestWrongAnswerHasNoFigure(t *testing.T) {
	wrong := func(caller int) func(int) error {
		return func(k int) error {
			if k == 50 {
				return errWrongAnswer(caller, k)
			}
			return nil
		}
	}
	if _, err := measureLatency(spec{Count: 100}, wrong); err == nil {
		t.Error("latency has a figure")
	}

	// The window cannot end before the callers have run: time passes only when they have returned.
	synctest.Test(t, func(t *testing.T) {
		if _, err := measureThroughput(spec{Callers: 4, Window: time.Millisecond}, wrong); err == nil {
			t.Error("throughput has a figure")
		}
	})
}

func TestThroughputOfCallsThatOutlastTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := func(int) func(int) error {
			return func(int) error {
				time.Sleep(time.Second)
				return nil
			}
		}

		r, err := measureThroughput(spec{Callers: 1, Window: 50 * time.Millisecond}, slow)
		if rate := r.Values["rate"]; err != nil || rate < 0.99 || rate > 1 {
			t.Errorf("calls of 1 s have the rate %v (%v), want 1", rate, err)
		}
	})
}
