//go:build linux

package conformance

import (
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// The invariants of families, receipts and steps hold while goroutines move, and while checkpoints pause.
func TestVerify_WithCheckpoints(t *testing.T) {
	testCorpus(t, woven, "selects zoo", 1, func(r *run) {
		inMode(protocol.ModeVerify)(r)
		r.Modes = append(r.Modes, pick(r.random, protocol.ModeMoves, protocol.ModePauses, protocol.ModeSurviveAlways))
	})
}
