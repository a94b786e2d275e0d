package launch

import "testing"

func TestGoMemoryLimit(t *testing.T) {
	for text, want := range map[string]int64{"": 0, "off": 0, "1MiB": MinMemory, "1GiB": 1 << 30} {
		if got := goMemoryLimit([]string{"GOMEMLIMIT=5GiB", "GOMEMLIMIT=" + text}); got != want {
			t.Errorf("%q: got %d, want %d", text, got, want)
		}
	}
}
