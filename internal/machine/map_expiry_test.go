package machine

import (
	"testing"
)

// An entry that is stored with Keep expires when it would have; a new one when it is said.
func TestKeep(t *testing.T) {
	var x Map[string]
	var o Out[string]
	left := func(key string, now int64) uint64 {
		t.Helper()
		o.Reset()
		x.TTL(&o, who(1), key, now)
		if o.Effects[0].Code != OK {
			t.Fatalf("%+v", o.Effects[0])
		}
		return o.Effects[0].Aux
	}
	x.Store(&o, who(1), "timed", "a", 10, 100)
	x.Store(&o, who(1), "timed", "b", 50, KeepTTL)
	x.CompareAndSwap(&o, who(1), "timed", x.Revision(), "c", 60, KeepTTL+5)
	x.Store(&o, who(1), "for ever", "a", 10, 0)
	x.Store(&o, who(1), "for ever", "b", 10, KeepTTL+5)
	x.Store(&o, who(1), "new", "a", 10, KeepTTL+500)
	x.LoadOrStore(&o, who(1), "newer", "a", 10, KeepTTL)
	for key, want := range map[string]uint64{"timed": 50, "for ever": 0, "new": 450, "newer": 0} {
		if got := left(key, 60); got != want {
			t.Errorf("%s has %d ms left, not %d", key, got, want)
		}
	}
	if x.Due() != 110 {
		t.Errorf("due at %d", x.Due())
	}
	x.Tick(&o, 110)
	o.Reset()
	if x.TTL(&o, who(1), "timed", 110); o.Effects[0].Code != Refused {
		t.Errorf("it is there after its time: %+v", o.Effects[0])
	}
}
