package compat

import (
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetParallel(4) // the tests mostly wait for hubs
	m.Run()
}
