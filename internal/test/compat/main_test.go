package compat

import (
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetParallel(4) // the tests mostly wait for hubs
	testkit.TakeTurns(2, "TestStored_MovesToThreeAndBack", "TestStored")
	m.Run()
}
