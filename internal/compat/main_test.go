package compat

import (
	"testing"

	"github.com/distgear/distgear/internal/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetParallel(4) // the tests mostly wait for hubs
	m.Run()
}
