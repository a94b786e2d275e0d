// Package launch runs the processes of a woven program on this machine and supervises them.
//
//	exit, err := launch.Run(ctx, launch.Options{Binary: "./woven", Processes: 3, Stdout: os.Stdout})
//
// # Guarantees
//
// No process outlives Run, or the process that called it, however that ends. Home has the standard
// streams and the caller's process group; members have groups of their own, so that a terminal's
// signals do not reach them.
//
// # Failures
//
// A member that is killed by a signal, runs out of memory, or is stopped for longer than the lease, is
// reported to the hub as lost. Any other that exits with a code other than 0, as after a panic, ends the program
// with that code and the last of its standard error.
//
// Where the kernel would kill the launcher together with a process that runs out of memory, Run kills that process first.
package launch

import (
	"context"
	"io"
	"io/fs"
	"net"
	"os"
	"time"

	"github.com/distgear/distgear/internal/program/witness"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// DefaultLease is the lease of a member if Options has none.
const DefaultLease = 3 * time.Second

// MinMemory is the least number of bytes within which a woven process can page.
const MinMemory = 32 << 20

// MemberTag and its number tell a member from home in the output of ps. The program sees home's arguments.
const MemberTag = "distgear-member-"

// Options describes the part of a run that is on this machine.
type Options struct {
	Binary string   // path of the woven executable
	Name   string   // the program's os.Args[0]; empty means Binary
	Args   []string // the program's arguments
	Env    []string // the whole environment; nil means that of this process
	Dir    string   // working directory; empty means that of this process

	// ProcessName is what messages call the processes, beside their numbers. Empty means the name
	// of this machine.
	ProcessName string

	// Processes is the number of processes to start; zero means 1. Unless Env sets GOMAXPROCS,
	// several divide the machine's processors. A single one without Hub, Paged and Memory runs
	// alone, and its Binary need not be woven.
	Processes int

	Stdin          io.Reader // nil means no input
	Stdout, Stderr io.Writer // nil discards

	Modes        []string // see protocol.EnvModes
	Home, Spread []string // see protocol.EnvHome
	Paged        []string // see protocol.EnvPaged
	Local        []string // see protocol.EnvLocal
	Memory       int64    // bytes that a process may use; zero means GOMEMLIMIT, or what the machine has

	Common, Commands, CAnywhere []string // see protocol.EnvCommon, EnvCommands and EnvCAnywhere

	Survive Survival      // zero means SurviveAuto
	Repeat  []string      // see protocol.EnvRepeat
	Grace   time.Duration // see protocol.EnvGrace; zero means DefaultGrace
	Losses  int           // see protocol.EnvLosses; zero means protocol.DefaultLosses

	Hub     Hub           // nil means a hub within this process
	Members int           // how many members home waits for, besides those that Run starts
	Lease   time.Duration // how long a member may be stopped; zero means DefaultLease

	// Signals makes Run handle the signals of this process. It passes them to home. If home is
	// elsewhere, the first signal to terminate asks the members to leave and the second kills them.
	Signals bool

	// Attended is for a run that a person has started. Stderr then gets a line if survival is off against
	// the settings and for each member that is lost, and the command line of a member ends in MemberTag.
	Attended bool

	// StderrIsHomes is for members whose Stderr is shown with that of a home elsewhere. Run then leaves out what home reports.
	StderrIsHomes bool

	Standby Standby // for copies with one active copy

	// Started, unless nil, is called on Run's goroutine with each process and its number.
	Started func(process int, p *os.Process)

	// Watch, unless nil, is called likewise with home's link, if home is on this machine and that is a Reporter.
	Watch func(home Reporter)

	// Tried, unless nil, puts copies under trial. It is called likewise before each starts, and takes over the
	// launcher's end of the socket of protocol.EnvTrial.
	Tried func(reports net.Conn)

	// Witnessed, unless nil, is called likewise before each copy starts, with its number among those of this launcher. The
	// launcher closes c when that process has ended.
	Witnessed func(number int, c *witness.Copy)

	// Stopping, unless nil, is called likewise when a signal first asks copies to end.
	Stopping func()

	membersStderr *CopiedOutput // set by Run
	root          fs.FS         // has /proc and /sys; nil means the real file system
}

// A Hub connects processes to one run.
type Hub interface {
	// Attach adds the process at the other end of conn to the run. The hub reads and closes conn.
	// Attach may wait until ctx ends. Calls do not overlap.
	Attach(ctx context.Context, conn net.Conn) (Link, error)
}

// A Reporter is a Link that keeps what home has last reported. Any goroutine may call it, also after the run.
type Reporter interface {
	Progress() protocol.Progress
}

// A Link is the hub's side of one process.
type Link interface {
	// Number returns the number of the process, which is protocol.Home for home.
	Number() uint32

	// ServeChunks takes over the process's second socket, which protocol/chunks.go describes. It is
	// called once, before the process starts, and returns at once. The hub closes conn.
	ServeChunks(conn net.Conn)

	// Drained is closed when the hub has read all that the process has sent.
	Drained() <-chan struct{}

	// WaitsForRoom reports whether the hub takes nothing from the process until it has more room.
	WaitsForRoom() bool

	// Lost reports that the process is gone.
	Lost()

	// Left is Lost for a member that has exited with code 0.
	Left()

	// Leave asks the process to exit as soon as nothing would be lost with it.
	Leave()

	// End ends the program in the name of the process.
	End(code int, text string)
}
