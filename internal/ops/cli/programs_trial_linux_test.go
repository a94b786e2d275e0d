package cli

import (
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// TestTrialOfTheShop runs the command of docs/servers/testing.md, in which all copies ask for one port. It needs a woven
// toolchain, so it is part of the whole length.
func TestTrialOfTheShop(t *testing.T) {
	t.Parallel()
	for _, faults := range testkit.Sized(nil, []string{"stop,kill,restart"}) {
		port := testkit.FreeAddrs(t, 1)[0]
		startBackgroundIn(t, "../../../examples/unchanged/shop", nil, "distgear", "run", "-copies", "3", "-faults", faults, "-seed", fmt.Sprint(testkit.Seed(t)),
			"-test", "go test -tags e2e ./e2e && DISTGEAR_FRONT="+port+" go test -tags e2e ./e2e", ".", port,
		).expect(0, "leads to 3 copies", "fault 1: ", "shop/e2e")
	}
}
