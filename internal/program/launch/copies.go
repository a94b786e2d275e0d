package launch

import (
	"context"
	"net"
	"strings"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// CopyNumber stands, in the arguments of a copy, for its number. The first is 1.
const CopyNumber = "{copy}"

// Sharing says what the copies of a server share. See protocol.EnvRoots and the variables behind it.
type Sharing struct {
	Roots, Own, Shared []string
	Join, Unlocked     string

	Dropped, Added, Renamed []string
}

// Environment returns the variables that make a woven process a copy.
func (s Sharing) Environment() []string {
	return []string{
		protocol.EnvRoots + "=" + strings.Join(s.Roots, ","),
		protocol.EnvOwn + "=" + strings.Join(s.Own, ","),
		protocol.EnvShared + "=" + strings.Join(s.Shared, ","),
		protocol.EnvJoin + "=" + s.Join,
		protocol.EnvUnlocked + "=" + s.Unlocked,
		protocol.EnvDropped + "=" + strings.Join(s.Dropped, ","),
		protocol.EnvAdded + "=" + strings.Join(s.Added, ","),
		protocol.EnvRenamed + "=" + strings.Join(s.Renamed, ","),
	}
}

// ForCopies is a Hub within this process for copies of a server. It keeps their state until Close.
type ForCopies struct{ InProcess }

// NewForCopies is like NewInProcess.
func NewForCopies(o *Options) ForCopies {
	h := NewInProcess(o)
	h.AdmitCopies()
	return ForCopies{h}
}

// Attach implements Hub.
func (h ForCopies) Attach(_ context.Context, conn net.Conn) (Link, error) {
	return copyLink{h.Host.Attach(conn)}, nil
}

// A copyLink has a copy treated as home, with its own streams and exit code. But its end ends no other.
type copyLink struct{ Link }

// Number implements Link.
func (copyLink) Number() uint32 { return protocol.Home }

// End implements Link.
func (l copyLink) End(int, string) { l.Lost() }
