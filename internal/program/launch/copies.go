package launch

import (
	"net/netip"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// CopyNumber stands, in the arguments of a copy, for its number. The first is 1.
const CopyNumber = "{copy}"

// Sharing says what the copies of a server share. See protocol.EnvRoots and the variables behind it.
type Sharing struct {
	Roots, Own, Shared []string
	Join, Unlocked     string

	Active, Shutdown          string // as in distgear.yaml
	Settings, Inherit, Accept []string

	Hidden, Shown []string

	Statistics []string

	Dropped, Added, Renamed []string

	Empty []string
}

// HasOneActive reports whether one copy serves while the others stand by.
func (s Sharing) HasOneActive() bool { return s.Active == protocol.ActiveOne }

// OwnsShutdown reports whether the shutdown code of a copy leaves the state alone.
func (s Sharing) OwnsShutdown() bool {
	return s.Shutdown == protocol.ShutdownOwn || s.Shutdown == "" && s.HasOneActive()
}

// Environment returns the variables that make a woven process a copy.
func (s Sharing) Environment() []string {
	shutdown := ""
	if s.OwnsShutdown() {
		shutdown = protocol.ShutdownOwn
	}

	return []string{
		protocol.EnvRoots + "=" + strings.Join(s.Roots, ","),
		protocol.EnvOwn + "=" + strings.Join(s.Own, ","),
		protocol.EnvShared + "=" + strings.Join(s.Shared, ","),
		protocol.EnvJoin + "=" + s.Join,
		protocol.EnvAccept + "=" + strings.Join(s.Accept, ","),
		protocol.EnvUnlocked + "=" + s.Unlocked,
		protocol.EnvActive + "=" + s.Active,
		protocol.EnvShutdown + "=" + shutdown,
		protocol.EnvSettings + "=" + strings.Join(s.Settings, ","),
		protocol.EnvHidden + "=" + strings.Join(s.Hidden, ","),
		protocol.EnvShown + "=" + strings.Join(s.Shown, ","),
		protocol.EnvStatistics + "=" + strings.Join(s.Statistics, ","),
		protocol.EnvDropped + "=" + strings.Join(s.Dropped, ","),
		protocol.EnvAdded + "=" + strings.Join(s.Added, ","),
		protocol.EnvEmpty + "=" + strings.Join(s.Empty, ","),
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

// A LeasedLink is the Link of a copy whose hub is another process.
type LeasedLink interface {
	Link

	// TTL returns the length of the copy's lease.
	TTL() time.Duration

	// Heard returns a number that stays the same only while the copy fails to respond.
	Heard() uint64

	// Done is closed when the copy has lost its hub, or the hub has expelled it.
	Done() <-chan struct{}

	// Err returns why the copy has lost its hub, or nil.
	Err() error
}

// A ReportedLink is the Link of a copy that operators can see. Any goroutine may call its methods.
type ReportedLink interface {
	// CopyStarted follows the start of the process.
	CopyStarted(name string, pid int)

	// CopyStops precedes a signal that asks the copy to end.
	CopyStops()

	// CopyEnded precedes Lost. signal and cause may be empty. A copy that has not endedWell has crashed, unless it was
	// asked to end and has not failedBadly.
	CopyEnded(code int, signal, cause string, endedWell, failedBadly bool)
}

// A remoteLink is the Link of a copy whose hub may be on another machine.
type remoteLink interface {
	LeasedLink

	// WhyNotReady returns why the answers of the copy would wait now, or "".
	WhyNotReady() string

	// LocalAddress returns the address from which the hub is reached, or the zero value.
	LocalAddress() netip.Addr
}

// Standby has the options of copies with one active copy. In its addresses, CopyNumber counts as in the arguments.
type Standby struct {
	// Forward is where the launcher takes forwarded connections, and Announce the address that others dial for that.
	// Empty means a free port of the address from which the hub is reached.
	Forward, Announce string

	// Watchdog, unless empty, is a URL of the server. The active copy is killed if it hangs there.
	Watchdog        string
	WatchdogTimeout time.Duration // of one probe; zero means 3 s

	// Opened, unless nil, is called once for each copy, before its first start.
	Opened func(Role)
}

// A Role says what a copy with one active copy can do now. Any goroutine may call its methods.
type Role interface {
	// WhyNotReady returns why clients should not come to the copy, or "".
	WhyNotReady() string

	// WhyNotActive returns why the copy does not answer clients by itself, or "".
	WhyNotActive() string
}
