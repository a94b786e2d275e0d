package cli

import (
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// TestTrialOfTheShop runs the command of docs/servers/testing.md, in which all copies ask for one port.
func TestTrialOfTheShop(t *testing.T) {
	testkit.Long(t, "it builds the shop and its tests")
	t.Parallel()
	port := testkit.FreeAddrs(t, 1)[0]
	startBackgroundIn(t, "../../../examples/unchanged/shop", nil, "distgear", "run", "-copies", "3", "-faults", "stop,kill,restart", "-seed", fmt.Sprint(testkit.Seed(t)),
		"-test", "go test -tags e2e ./e2e && DISTGEAR_FRONT="+port+" go test -tags e2e ./e2e", ".", port,
	).expect(0, "leads to 3 copies", "fault 1: ", "shop/e2e")
}
