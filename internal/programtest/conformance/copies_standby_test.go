//go:build linux && (amd64 || arm64)

package conformance

import (
	"testing"
)

func TestStandby_TakesOver(t *testing.T) {
	s := buildCopies(t, "testdata/copies/standby").withNewState(t)
	first := s.start(t)
	first.expect(t, "add", "1")
	second := s.start(t, "flush")
	first.expect(t, "add", "2")
	first.kill(t)
	second.expect(t, "add", "3")
}
