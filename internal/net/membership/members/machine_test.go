package members

import (
	"testing"
	"time"
)

// A node that is quiet elsewhere is suspect until it beats, unless it has beaten meanwhile, or has the name of the one that is quiet.
func TestQuiet(t *testing.T) {
	const silent = 1500 * time.Millisecond
	for _, x := range []struct {
		name         string
		joined, beat time.Duration // before it is told to be quiet
		want         State
	}{
		{"dead", 5 * time.Second, time.Second, Suspect},
		{"alive", 5 * time.Second, 100 * time.Millisecond, Alive},
		{"started again", time.Second, time.Second, Alive},
	} {
		now := time.Now()
		m := New(Config{TTL: time.Minute}, now)
		joined, _, err := m.Join(now, Request{Name: "a", Life: 7})
		if err != nil {
			t.Fatal(err)
		}
		beat := func(at time.Duration) {
			if _, _, err := m.Beat(now.Add(at), 7, joined.Incarnation, Load{}); err != nil {
				t.Fatal(err)
			}
		}
		beat(x.joined - x.beat)
		m.Quiet(now.Add(x.joined), "a", silent)
		if is, _ := m.Member(7); is.State != x.want {
			t.Errorf("%s: it is %v, want %v", x.name, is.State, x.want)
		}
		beat(x.joined)
		if is, _ := m.Member(7); is.State != Alive {
			t.Errorf("%s: it is %v after a beat", x.name, is.State)
		}
	}
}
