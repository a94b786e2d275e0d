package observe

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestJoinTrace(t *testing.T) {
	const ids = "-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
	for _, c := range []struct{ parent, state, want string }{
		{"00" + ids, "", "00" + ids},
		{" 00" + ids + "\t", "a=1, b=2", "00" + ids + " a=1, b=2"},
		{"01" + ids + "-later", "", "00" + ids},
		{"00" + ids, "a=1,b=" + strings.Repeat("x", 500), "00" + ids + " a=1"},
		{"00" + ids, strings.Repeat("x", 500), "00" + ids},
		{"00" + ids, "a=" + strings.Repeat("x", 440) + ",b=2,c=3", "00" + ids + " b=2,c=3"},
		{"00" + ids, "a=" + strings.Repeat("x", 250) + ", b=" + strings.Repeat("y", 250) + ", c=3", "00" + ids + " a=" + strings.Repeat("x", 250) + ",c=3"},
		{"00" + ids, strings.Repeat("k=123456789,", 50), "00" + ids + " " + strings.Repeat("k=123456789,", 36) + "k=123456789"},
		{"00" + ids, "a=\xff", "00" + ids},
		{"", "a=1", ""},
		{"ff" + ids, "", ""},
		{"00" + ids + "-more", "", ""},
		{"00" + ids + "0", "", ""},
		{"00" + strings.ToUpper(ids), "", ""},
		{"00-4bf92f3577b34da6a3ce929d0e0e4736-0000000000000000-01", "", ""},
	} {
		if got := JoinTrace(c.parent, c.state); got != c.want {
			t.Errorf("JoinTrace(%q, %q) = %q, want %q", c.parent, c.state, got, c.want)
		}
	}
}

func TestFamily_KindsAreBounded(t *testing.T) {
	var f Family
	for i := range maxMeteredKinds + 50 {
		f.Of(strconv.Itoa(i)).Count(OK)
	}
	if others := f.Of(OtherKinds).Outcomes[OK].Read(); len(f.All()) != maxMeteredKinds+1 || others != 50 {
		t.Errorf("%d kinds, and %d counted as others", len(f.All()), others)
	}
}

func TestSampler_WeightsAddUpToTheCount(t *testing.T) {
	const n = 100_000
	var s Sampler
	var sum, timed uint64
	for range n {
		weight := s.Count()
		sum, timed = sum+weight, timed+min(weight, 1)
	}

	if sum < n-sampleInterval || sum > n+sampleInterval || timed > n/20 {
		t.Errorf("%d were timed, with a weight of %d", timed, sum)
	}
	if s.Read() != n || s.Count() != 1 {
		t.Error("the count is not exact, or the first occurrence after a scrape is not timed")
	}
}

func TestHistogram_BoundsAreInclusiveAndTheSumDoesNotOverflow(t *testing.T) {
	var h Histogram
	h.Add(time.Second, 1)
	h.Add(24*time.Hour, 1e6)

	d := h.Read()
	if buckets, count := d.Cumulative(); buckets[0.25] != 0 || buckets[1] != 1 || buckets[3600] != 1 || count != 1e6+1 || d.Seconds != 86400e6+1 {
		t.Errorf("%v, count %d, sum %g", buckets, count, d.Seconds)
	}
}

// BenchmarkRecord measures all that metrics add to a command, with every processor at one meter.
func BenchmarkRecord(b *testing.B) {
	var m Meter
	began := time.Now()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			m.Record(OK, began)
		}
	})
}
