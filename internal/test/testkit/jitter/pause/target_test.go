package pause

import "testing"

func TestSelection_TestGoroutines(t *testing.T) {
	if !testGoroutines.includesCaller() {
		t.Errorf("the test's goroutine, which started with %s, is left out", startFunction())
	}

	included := make(chan bool)
	go func() { included <- testGoroutines.includesCaller() }()
	if <-included {
		t.Error("a goroutine that the test started is included")
	}
}

func TestChooseTarget_FollowsTheEnvironment(t *testing.T) {
	for _, want := range []selection{everyGoroutine, testGoroutines, someGoroutines} {
		t.Setenv("DISTGEAR_JITTER", string(want))
		if got := chooseTarget(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
