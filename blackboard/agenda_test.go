package blackboard

import (
	"slices"
	"testing"
)

// TestAgenda_AgreesWithAScan compares the heaps with a look at all offers.
func TestAgenda_AgreesWithAScan(t *testing.T) {
	r, a := newRand(t), newAgenda()
	all := make([]*offer, 30)
	for i := range all {
		all[i] = &offer{storedOffer: storedOffer{Offer: Offer{Step: uint64(i), Source: pick(r, "a", "b", "c"), Event: Event{ID: ID(i)}}}}
		a.add(all[i])
	}
	blocked := func(o *offer) bool {
		return o.Touches != "" && slices.ContainsFunc(all, func(other *offer) bool { return other.Worker != "" && other.Touches == o.Touches })
	}

	for range 2000 {
		o := pick(r, all...)
		a.remove(o)
		o.Worker, o.Priority, o.Touches, o.Failure = "", float64(r.IntN(5)), pick(r, "", "x", "y", "z"), pick(r, "", "", "", "failed")
		if r.IntN(6) == 0 && !blocked(o) {
			o.Worker = "w"
		}
		a.add(o)

		var want *offer
		ready := 0
		for _, o := range all {
			if o.Worker != "" || o.Failure != "" || o.Priority == 0 {
				continue
			}
			if ready++; o.Source != "c" && !blocked(o) && (want == nil || o.Priority > want.Priority) {
				want = o
			}
		}
		if got := a.best(func(source string) bool { return source != "c" }); got != want || a.ready != ready {
			t.Fatalf("the best of %d is %+v, want %+v of %d", a.ready, got, want, ready)
		}
	}

	for _, o := range all {
		a.remove(o)
	}
	if left := len(a.offers) + len(a.idle) + len(a.running) + len(a.failed) + len(a.lanes) + len(a.touched); left != 0 {
		t.Errorf("an empty agenda keeps %+v", a)
	}
}
