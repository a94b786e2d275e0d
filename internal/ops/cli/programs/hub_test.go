package programs

import (
	"testing"

	"github.com/distgear/distgear"
)

func TestCanRunBundleOf(t *testing.T) {
	for version, want := range map[string]bool{"0.1.0": true, distgear.Version: true, "9.0.0": false, "": false} {
		if got := canRunBundleOf(version); got != want {
			t.Errorf("%q: got %t", version, got)
		}
	}
}
