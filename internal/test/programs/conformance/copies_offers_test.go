//go:build linux && (amd64 || arm64)

package conformance

import "testing"

// Go evaluates the value of a send before it blocks, and so before the copy has the stored state.
func TestCopies_AGoroutineOffersTheStoredState(t *testing.T) {
	t.Parallel()
	s := buildCopies(t, "testdata/copies/offers").withNewState(t)

	first := s.start(t)
	first.expect(t, "draw", "0")
	first.expect(t, "draw", "1")
	first.expect(t, "deposit", "5")
	first.kill(t)

	second := s.start(t)
	second.expect(t, "balance", "5")
	second.expect(t, "draw", "2")
	second.expect(t, "deposit", "10")
}
