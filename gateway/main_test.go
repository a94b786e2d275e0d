package gateway

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/distgear/distgear/internal/test/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetParallel(8) // the longest tests wait for timeouts
	goleak.VerifyTestMain(m)
}
