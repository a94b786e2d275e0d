//go:build linux

package conformance

import "testing"

// A goroutine can go on from each of its checkpoints.
func TestMoving(t *testing.T) { testMode(t, "Moving") }

// Wherever the stream of a member ends, a program does what it does alone. It may instead name what was lost, with
// nothing wrong printed, if it is listed in mayEnd or if the member has saved itself the cost of a checkpoint.
func TestLosing(t *testing.T) { testMode(t, "Losing") }
