package launch

import "testing"

func TestHubMemory(t *testing.T) {
	for _, c := range []struct{ machine, process, want int64 }{{400, 0, 100}, {400, 50, 50}, {400, 200, 100}, {0, 50, 50}, {0, 0, 0}} {
		if got := hubMemory(c.machine, c.process); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
