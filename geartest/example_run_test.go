package geartest_test

import (
	"testing"
)

// An Example function has no testing.T, so this test runs the example's code.
func TestExampleOfStartCluster(t *testing.T) { testWorkerLeaves(t) }
