package bypass

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/net/transport/direct"
	"github.com/distgear/distgear/internal/program/host"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// farewells is the number of reports in which home lists a process as gone, since a report may be lost.
const farewells = 3

// Home is the hub of a direct run, in the launcher of its home. It is safe for concurrent use.
//
// One goroutine keeps the lobby, and one accepts at each door. Each guest has one that receives its signals and
// one that counts its beats. The coordinator reads the links itself. mu is never held while the coordinator or the
// relay is called, but for the coordinator's counters.
type Home struct {
	config      relay.Config // with the build of the lobby
	coordinator *host.Host
	lease       time.Duration
	doors       *doors

	life       context.Context //nolint:containedctx // Close ends it
	endLife    context.CancelFunc
	goroutines sync.WaitGroup
	serving    sync.WaitGroup // of the guests that have connected

	mu        sync.Mutex
	seat      *seat // nil while no hub admits home
	processes map[uint32]*process
	attached  int               // processes so far
	guests    map[string]*guest // by ticket
	closing   bool              // no guest may begin to be served
}

// Open begins a direct run at a hub, with the role relay.Home or relay.First. It returns the errors of relay.Attach.
// The first Attach must follow, and then Close.
//
// Members connect to place, whose Local is ignored. Unless that has an address, no port is opened before a member knocks.
func Open(ctx context.Context, config relay.Config, place direct.Place, coordinator *host.Host) (*Home, error) {
	h := &Home{coordinator: coordinator, processes: map[uint32]*process{}, guests: map[string]*guest{}}
	h.life, h.endLife = context.WithCancel(context.WithoutCancel(ctx))

	// After a restart of the hub, another run could take the name. The members of this one must not knock there.
	config.Build = fmt.Sprintf("%s%s%.8s", config.Build, proto.LobbyMark, rand.Text())
	config.Bypass, config.Load = (*overview)(h), nil
	if config.Host == "" {
		config.Host, _ = os.Hostname() // without it the processes have only their numbers
	}
	if config.Notify == nil {
		config.Notify = func(string) {}
	}
	h.config = config

	var err error
	if h.doors, err = openDoors(ctx, place); err != nil {
		h.endLife()
		return nil, err
	}
	if h.seat, err = takeSeat(ctx, config); err != nil {
		h.endLife()
		h.doors.close()
		return nil, err
	}
	h.lease = h.seat.TTL()
	return h, nil
}

// Lobby returns home's present session at the hub, which it has until the first Attach.
func (h *Home) Lobby() *relay.Process {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.seat.Process
}

// A Label says what operators see of a process.
type Label struct {
	Name, Host string // as in relay.Config

	// Load returns the CPU time that the process has used so far, and its resident memory in bytes.
	Load func() (cpu time.Duration, memory int64)
}

// Attach adds the process at the other end of conn, which is on this machine or on a host. The first is home.
func (h *Home) Attach(conn net.Conn, label Label) launch.Link {
	p := h.attach(conn, label)
	if p.Number() == protocol.Home {
		h.doors.serve(h.life, &h.goroutines, h.receiveConnection)
		h.goroutines.Go(func() { h.keepLobby(p) })
	}
	return p
}

func (h *Home) attach(conn net.Conn, label Label) *process {
	label.Host = cmp.Or(label.Host, h.config.Host)
	p := &process{Process: h.coordinator.Attach(conn), home: h, label: label, began: time.Now(), state: status.Alive}

	h.mu.Lock()
	defer h.mu.Unlock()
	h.processes[p.Number()] = p
	h.attached++
	return p
}

// Arrivals returns how many members have joined so far.
func (h *Home) Arrivals() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return max(h.attached-1, 0)
}

func (h *Home) hasEnded() bool {
	select {
	case <-h.coordinator.Done():
		return true
	default:
		return false
	}
}

// Close tells the members and the hub how the run has ended, and closes the coordinator.
func (h *Home) Close() {
	h.mu.Lock()
	h.closing = true
	seat := h.seat
	h.mu.Unlock()

	if !h.hasEnded() {
		h.coordinator.Close() // which ends the run
	}

	// A member exits when it has read the end of the run, and a hub may be away. Neither may hold up the command.
	var confirming sync.WaitGroup
	confirming.Go(h.serving.Wait)
	if seat != nil {
		confirming.Go(func() { seat.End(h.coordinator.Result()) })
	}
	confirmed := make(chan struct{})
	go func() { confirming.Wait(); close(confirmed) }()
	select {
	case <-confirmed:
	case <-time.After(closeTimeout):
	}

	h.endLife()
	h.doors.close()
	if seat != nil {
		seat.Close()
	}
	h.coordinator.Close()
	<-confirmed
	h.goroutines.Wait()
}

// A process is a launch.Link that records how its process has gone.
type process struct {
	*host.Process

	home  *Home
	label Label
	began time.Time

	// Guarded by home.mu.
	state     string // as in status.Report
	farewells int    // reports so far that have said that the process is gone
}

// Lost implements launch.Link.
func (p *process) Lost() { p.remove(status.Lost) }

// Left implements launch.Link.
func (p *process) Left() { p.remove(status.Left) }

func (p *process) remove(state string) {
	h := p.home
	h.mu.Lock()
	if p.state == status.Alive && !h.hasEnded() { // otherwise the process has ended with the run
		p.state = state
	}
	h.mu.Unlock()
	p.Process.Lost()
}

// overview is a Home as a relay.Bypass.
type overview Home

// Arrivals implements relay.Bypass.
func (o *overview) Arrivals() int { return (*Home)(o).Arrivals() }

// LastReport implements relay.Bypass.
func (o *overview) LastReport() (protocol.Usage, protocol.Activity) {
	return o.coordinator.Usage(), o.coordinator.Activity()
}

// Processes implements relay.Bypass.
func (o *overview) Processes() (reports []status.Report) {
	o.mu.Lock()
	defer o.mu.Unlock()

	for _, number := range slices.Sorted(maps.Keys(o.processes)) {
		p := o.processes[number]
		report := status.Report{Number: number, Name: cmp.Or(p.label.Name, p.label.Host), Host: p.label.Host, Age: time.Since(p.began), State: p.state}
		report.CPU, report.Memory = p.label.Load()
		report.Sent, report.Received = p.Bytes()
		reports = append(reports, report)

		if p.state != status.Alive {
			if p.farewells++; p.farewells == farewells {
				delete(o.processes, number)
			}
		}
	}
	return reports
}
