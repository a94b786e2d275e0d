//go:build linux && (amd64 || arm64)

package conformance

import (
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestCopies_VerifyNamesABrokenLazyMap(t *testing.T) {
	server := buildCopies(t, "testdata/copies/lazymaps").withNewState(t)
	server.options.Modes = []string{protocol.ModeVerify}
	c := server.start(t)
	c.expect(t, "add 1000", "ok")

	c.send("miscount")
	c.awaitExit(t, protocol.ExitFinding)
	c.stderr.await(t, "a lazy map[string]*main.session: it has more cached entries than its length")
}
