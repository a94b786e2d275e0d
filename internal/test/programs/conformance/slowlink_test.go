//go:build linux && (amd64 || arm64)

package conformance

import (
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A lateConn delays all that a process sends.
type lateConn struct{ net.Conn }

func (c lateConn) Read(p []byte) (int, error) {
	defer testkit.Elapse(3 * time.Millisecond)
	return c.Conn.Read(p)
}

// Selects that send to each other refuse each other while their own offers travel, and must not do so for ever.
func TestSelects_MeetOverASlowLink(t *testing.T) {
	t.Parallel()
	repeat(t, filepath.Join(build(t, woven, corpus, "selects"), "selects"), 1, func(r *run) {
		r.spreadAll()
		r.Processes, r.Modes = 4, nil
		r.wrap = func(conn net.Conn) net.Conn { return lateConn{conn} }
		r.execute()
		if r.wantExit(0); r.stdout.String() != "0\n" {
			r.fatalf("the values that were sent and received differ")
		}
	})
}
