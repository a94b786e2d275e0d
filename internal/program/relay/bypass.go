package relay

// This file is what a relay does in the lobby of a run whose traffic bypasses the hub: see package bypass.

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A Bypass describes the run to the relay of its home, which reports for all processes. Any goroutine may call it.
type Bypass interface {
	// Arrivals returns how many members have joined so far.
	Arrivals() int

	// Processes returns the number, names, age, load, traffic and state of each process. Home is the first.
	Processes() []status.Report

	// LastReport returns the last protocol.Report of home.
	LastReport() (protocol.Usage, protocol.Activity)
}

// A BypassError is the error of Attach for a member of the right build, if the hub keeps only the lobby of its run.
type BypassError struct {
	Build string // with which the lobby admits the member
}

// Error implements error.
func (*BypassError) Error() string { return "the run is direct" }

// asBypassError returns a BypassError if the hub's reason for a refusal names the lobby of a build, and otherwise nil.
func asBypassError(reason, build string) error {
	quoted, _ := strconv.QuotedPrefix(strings.TrimPrefix(reason, otherBuild))
	ofRun, _ := strconv.Unquote(quoted)

	// The member may come from the lobby of an earlier run.
	build, _, _ = strings.Cut(build, proto.LobbyMark)
	if !strings.HasPrefix(ofRun, build+proto.LobbyMark) {
		return nil
	}
	return &BypassError{Build: ofRun}
}

// HubAddress returns the address at which the hub is reached, or the zero value.
func (p *Process) HubAddress() netip.Addr { return p.hub.ServerAddress() }

// leaveWithHub ends the session in a lobby as soon as another hub answers. Its lease would take seconds to tell that.
func (p *Process) leaveWithHub(cfg *Config) {
	ctx, cancel := context.WithCancel(context.Background())
	p.goroutines.Go(func() { <-p.done; cancel() })

	for {
		select {
		case <-p.reconnected:
		case <-p.done:
			return
		}
		if place, err := askHub(ctx, p.hub, cfg, 0); err == nil && place.Prefix != p.place.Prefix {
			p.disconnect(fmt.Errorf("%w at %s: the hub was restarted", ErrFenced, p.hubName))
		}
	}
}

// describeBypass puts into home's report what its relay cannot see, and returns the reports of the members.
func describeBypass(b Bypass, home *status.Report) (members []status.Report) {
	_, activity := b.LastReport()
	addActivity(home, &activity)

	for _, p := range b.Processes() {
		if p.Number == protocol.Home {
			home.Age, home.CPU, home.Memory, home.Sent, home.Received = p.Age, p.CPU, p.Memory, p.Sent, p.Received
			continue
		}
		p.Program, p.Build, p.Session = home.Program, home.Build, home.Session
		members = append(members, p)
	}
	return members
}
