package trial

import (
	"slices"
	"strings"
	"testing"
)

func TestParseKinds(t *testing.T) {
	for _, list := range []string{"kill,stop", "stop,kill", " Stop, KILL,", "stop kill stop"} {
		if got, err := ParseKinds(list); err != nil || !slices.Equal(got, []Kind{Kill, Stop}) {
			t.Errorf("%q gives %v, %v", list, got, err)
		}
	}
	for list, want := range map[string]string{"": "is empty", " ,": "is empty", "stop,pause": `"pause" is not a kind of fault`} {
		if _, err := ParseKinds(list); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q gives %v, want %q", list, err, want)
		}
	}
}

func TestPlan(t *testing.T) {
	kinds := []Kind{Kill, Restart, Stop}
	within := func(seed uint64, steps int) (faults []fault) {
		for p := newPlan(seed, kinds, 3); ; {
			f := p.next()
			if steps -= f.gap; steps <= 0 {
				return faults
			}
			faults = append(faults, f)
		}
	}

	for seed := range uint64(100) {
		few, many := within(seed, 10), within(seed, 1_000_000)
		if len(few) < len(kinds) || len(many) > 300 {
			t.Fatalf("the seed %d has %d faults in ten steps, and %d in a million", seed, len(few), len(many))
		}
		if first := []Kind{few[0].kind, few[1].kind, few[2].kind}; !slices.Equal(slices.Sorted(slices.Values(first)), kinds) {
			t.Errorf("the seed %d begins with %v, want each kind", seed, first)
		}
		if !slices.Equal(few, many[:len(few)]) || slices.Equal(many, within(seed+1, 1_000_000)) {
			t.Errorf("the seed %d does not decide its faults", seed)
		}
	}
}
