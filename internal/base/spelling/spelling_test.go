package spelling

import "testing"

func TestDistance(t *testing.T) {
	for _, c := range []struct {
		a, b string
		want int
	}{
		{"", "", 0},
		{"hub", "hub", 0},
		{"", "hub", 3},
		{"hubs", "hub", 1},
		{"hib", "hub", 1},
		{"hbu", "hub", 1},
		{"größe", "grüße", 1},
		{"kitten", "sitting", 3},
	} {
		if there, back := Distance(c.a, c.b), Distance(c.b, c.a); there != c.want || back != c.want {
			t.Errorf("%q and %q: got %d and %d, want %d", c.a, c.b, there, back, c.want)
		}
	}
}
