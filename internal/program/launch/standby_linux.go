package launch

// This file is what the launcher does for a copy with one active copy.

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/program/front"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	// takeOverTime is what a successor is given to join, beyond the lease or the drain of its predecessor.
	takeOverTime = 10 * time.Second

	// The watchdog ends a server after watchdogFailures probes in a row. Each may take Standby.WatchdogTimeout.
	watchdogFailures       = 3
	defaultWatchdogTimeout = 3 * time.Second
)

// connectFront gives a copy that has yet to start its front. It opens that at the first start under a number.
func (s *copySupervisor) connectFront(ctx context.Context, c *copyProcess) error {
	whyNotLinked, local, lease := func() string { return "" }, netip.MustParseAddr("127.0.0.1"), s.Lease
	if l, ok := c.link.(remoteLink); ok {
		whyNotLinked, local, lease = l.WhyNotReady, cmp.Or(l.LocalAddress(), local), l.TTL()
	}

	if c.front == nil {
		f, err := front.Open(ctx, front.Config{
			Listen: s.numberIn(s.Standby.Forward, c), Announce: s.numberIn(s.Standby.Announce, c), Local: local,
			Label: s.labelOf(c), Hold: max(lease, s.Grace) + takeOverTime, Grace: s.Grace, Doubt: lease + takeOverTime,
			Notify: func(line string) {
				_, _ = fmt.Fprintln(s.Stderr, "distgear:", strings.Replace(line, "this copy", c.name, 1))
			},
		})
		if err != nil {
			return err
		}
		if c.front = f; s.Standby.Opened != nil {
			s.Standby.Opened(f)
		}
	}

	control, err := c.addSocket(protocol.EnvControl, syscall.SOCK_SEQPACKET)
	if err == nil {
		c.front.Attach(control.(*net.UnixConn), whyNotLinked)
	}
	return err
}

func (s *copySupervisor) numberIn(text string, c *copyProcess) string {
	if !s.numbered {
		return text
	}
	return strings.ReplaceAll(text, CopyNumber, strconv.Itoa(c.place))
}

func (s *copySupervisor) labelOf(c *copyProcess) string {
	host, _ := os.Hostname() // without one, the number of the process has to do
	if s.numbered {
		return cmp.Or(s.ProcessName, host) + "/" + strconv.Itoa(c.place)
	}
	return cmp.Or(s.ProcessName, host)
}

// watchRole passes the requests of a copy's front and watchdog to the supervisor, until ctx ends with the copy.
func (s *copySupervisor) watchRole(ctx context.Context, c *copyProcess) {
	if s.Standby.Watchdog != "" {
		s.goroutines.Go(func() { s.runWatchdog(ctx, c) })
	}

	for {
		select {
		case <-c.front.HandOver():
		case <-ctx.Done():
			return
		}
		select {
		case s.handOvers <- c:
		case <-ctx.Done():
			return
		}
	}
}

// handOver ends the server of the active copy in good order. The supervisor then starts it again.
func (s *copySupervisor) handOver(c *copyProcess) {
	if c.handsOver || !s.stoppingSince.IsZero() || !slices.Contains(s.running, c) {
		return
	}
	_, _ = fmt.Fprintf(s.Stderr, "distgear: %s hands its role over, and starts again as a standby\n", c.name)
	c.handsOver = true
	c.reportStop()
	c.signal(syscall.SIGTERM)

	// The drain and the shutdown code have a grace each. No service manager would kill a server that stays beyond those.
	c.overdue = time.AfterFunc(2*s.Grace+time.Second, func() { c.signal(syscall.SIGKILL) })
}

// closeFront lets the front of a copy that has exited finish its connections.
func (s *copySupervisor) closeFront(c *copyProcess) {
	if c.front == nil {
		return
	}

	s.closingFronts++
	s.goroutines.Go(func() {
		c.front.Close(s.life)
		s.frontClosed <- struct{}{}
	})
}

// runWatchdog kills an active copy that hangs. A probe counts only if the copy could have answered it: it fails
// while the hub is away, too.
func (s *copySupervisor) runWatchdog(ctx context.Context, c *copyProcess) {
	address, timeout := s.numberIn(s.Standby.Watchdog, c), cmp.Or(s.Standby.WatchdogTimeout, defaultWatchdogTimeout)
	client := &http.Client{
		Timeout:       timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },

		// The probe has no secret, and a server's certificate is for its public name.
		Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}},
	}

	for failures, hasWarned := 0, false; ; {
		select {
		case <-time.After(timeout / 3):
		case <-ctx.Done():
			return
		}
		if c.front.WhyNotActive() != "" {
			failures = 0
			continue
		}

		hangs, err := probeServer(ctx, client, address)
		if failures++; err == nil || !hangs || c.front.WhyNotActive() != "" {
			failures = 0
		}

		// A wrong address must not end one copy after the other.
		if err != nil && !hangs && !hasWarned && ctx.Err() == nil && c.front.WhyNotActive() == "" {
			hasWarned = true
			_, _ = fmt.Fprintf(s.Stderr, "distgear: DISTGEAR_WATCHDOG cannot determine whether %s hangs: %v\n", c.name, err)
		}
		if failures == watchdogFailures {
			_, _ = fmt.Fprintf(s.Stderr, "distgear: %s has failed %d probes of DISTGEAR_WATCHDOG, and is killed so that a standby takes over: %v\n", c.name, failures, err)
			c.killedFor.Store(new("has failed the probes of DISTGEAR_WATCHDOG"))
			c.signal(syscall.SIGKILL)
			return
		}
	}
}

// probeServer returns an error unless the server has answered with success. It reports whether that is the server's fault.
func probeServer(ctx context.Context, client *http.Client, address string) (hangs bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return false, err
	}
	response, err := client.Do(request)
	if err != nil {
		// The error is for the log, and its outer part has the URL, whose query may be a secret.
		netErr, ok := errors.AsType[net.Error](err)
		return ok && netErr.Timeout(), cmp.Or(errors.Unwrap(err), err)
	}

	if response.Body.Close(); response.StatusCode >= http.StatusBadRequest {
		return response.StatusCode >= http.StatusInternalServerError, errors.New("the response is " + response.Status)
	}
	return false, nil
}
