package programs

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/program/guard"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/relay"
)

// A stateHub attaches copies to a state at a real hub. The calls of its methods do not overlap, except
// for those of whyNotReady and whyNotActive.
type stateHub struct {
	config  relay.Config
	sharing launch.Sharing
	guard   *guard.Guard // nil before the first copy has started

	drains atomic.Bool // a signal has asked the copies to end, and they take no more clients

	mu       sync.Mutex       // held to change what follows, and by the probes
	attached []*relay.Process // in the order of their starts
	roles    []launch.Role    // one for each copy, if one copy is active
}

var (
	_ launch.LeasedLink   = (*relay.Process)(nil)
	_ launch.ReportedLink = (*relay.Process)(nil)
	_ launch.PatientLink  = (*relay.Process)(nil)
)

// newStateHub does not connect. Notes for the user go to errs.
func newStateHub(s *settings.Settings, binary string, errs io.Writer) (*stateHub, error) {
	file, err := os.Open(binary)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // only read

	// A state admits any build, so the ID is only a label. SHA-256 would delay each start.
	hash := crc32.NewIEEE()
	if _, err := io.Copy(hash, file); err != nil {
		return nil, err
	}
	return &stateHub{sharing: launch.Sharing(s.Copies), config: relay.Config{
		Hub: s.Hub, Token: s.Token, Credentials: s.Credentials, TLS: s.TLS, Cluster: s.Cluster,
		Role: relay.Copy, Name: s.State, Build: fmt.Sprintf("%x", hash.Sum(nil)), ProcessName: s.Name, TTL: s.Lease,
		Version: readVersion(file), OneActive: launch.Sharing(s.Copies).HasOneActive(),
		Patience: s.EffectivePatience(nil),
		Notify:   func(line string) { _, _ = fmt.Fprintln(errs, "distgear:", line) },
	}}, nil
}

// Attach implements launch.Hub.
func (h *stateHub) Attach(ctx context.Context, conn net.Conn) (launch.Link, error) {
	p, err := relay.Attach(ctx, h.config, conn)
	if err != nil {
		return nil, err
	}

	h.mu.Lock()
	h.attached = append(h.attached, p)
	h.mu.Unlock()

	if len(h.attached) == 1 {
		h.describeState(p)
	}
	return p, nil
}

// whyNotReady returns why one of so many copies cannot answer clients now, or "".
func (h *stateHub) whyNotReady(copies int) string {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.drains.Load() {
		return "it is stopping"
	}
	if len(h.attached) < copies || h.sharing.HasOneActive() && len(h.roles) < copies {
		return "it is waiting for its hub"
	}
	if h.sharing.HasOneActive() {
		var reason string
		for _, role := range h.roles {
			reason = cmp.Or(reason, role.WhyNotReady())
		}
		return reason
	}

	for _, p := range h.attached {
		if reason := p.WhyNotReady(); reason != "" {
			return reason
		}

		// The moment that the user has named may lie in a request. With a shutdown of its own, that request would hang.
		servesEarly := h.sharing.Join != "" && !h.sharing.OwnsShutdown() && p.AcceptsEarly()
		if !p.HasJoined() && !servesEarly {
			return "it has not joined the others yet"
		}
	}
	return ""
}

// whyNotActive returns why none of so many copies answers clients by itself, or "".
func (h *stateHub) whyNotActive(copies int) string {
	if !h.sharing.HasOneActive() || h.drains.Load() {
		return h.whyNotReady(copies)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	reason := "it is waiting for its hub"
	for _, role := range h.roles {
		if reason = role.WhyNotActive(); reason == "" {
			break
		}
	}
	return reason
}

// addRole is for launch.Standby.Opened.
func (h *stateHub) addRole(role launch.Role) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.roles = append(h.roles, role)
}

// describeState says what the user may not expect.
func (h *stateHub) describeState(p *relay.Process) {
	c := &h.config
	if warning := p.Warning(); warning != "" {
		c.Notify(warning)
	}
	if p.FoundNoState() && len(h.sharing.Roots) > 0 { // under a wrong name, a server would seem to have lost its data
		c.Notify(fmt.Sprintf("the hub at %s has no state %q yet: the first copy that joins creates it", address.Redact(c.Hub), c.Name))
	}
	if !p.IsDurable() {
		c.Notify(fmt.Sprintf("the hub keeps the state %q only in memory, so it ends with the hub; start the hub with --dir to keep it", c.Name))
	}
}

// guardCopy is for launch.Options.Started. A copy is correct without a guard, so a failure does not end it.
func (h *stateHub) guardCopy(_ int, process *os.Process) {
	will := h.attached[len(h.attached)-1].Will()

	var err error
	if h.guard, err = guard.Add(h.guard, process.Pid, will); err != nil {
		h.config.Notify(fmt.Sprintf("cannot start a guard, so other copies wait up to %v if this process is killed: %v", will.TTL, err))
	}
}

// close follows the end of all copies. If the hub has missed one, as during a take-over, the guard goes on trying.
func (h *stateHub) close() {
	switch {
	case h.guard == nil:
	case slices.ContainsFunc(h.attached, func(p *relay.Process) bool { return !p.Detached() }):
		h.guard.Leave()
	default:
		h.guard.Dismiss()
	}
}
