package programs

// This file words what running copies have seen change outside their roots, for a trial and for an operator.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/base/durations"
	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/program/toolchain"
	"github.com/distgear/distgear/internal/program/witness"
)

// The time between an operator's two looks.
const (
	defaultWatch = 10 * time.Second
	longestWatch = time.Hour
)

// observedState is the code by which the setting accept names a change.
const observedState = "observed-state"

// explainChanges returns a line for each change that the settings neither share nor declare per-copy.
func explainChanges(ctx context.Context, p *programCall, targets []string, changes []witness.Change) (lines []string) {
	observations, err := observationsOf(ctx, p, targets, changes)
	if err != nil {
		return describeChanges(changes, p.settings.Copies) // the build has said why the source cannot be checked
	}
	for _, o := range observations {
		if o.IsFault() {
			lines = append(lines, describeObservation(o, p.dir))
		}
	}
	return lines
}

func observationsOf(ctx context.Context, p *programCall, targets []string, changes []witness.Change) ([]check.Observation, error) {
	tools, err := toolchain.Find(ctx, p.dir)
	if err != nil {
		return nil, err
	}
	server, err := check.LoadServer(ctx, check.Options{Go: tools.Plain, Dir: p.dir, BuildFlags: p.flags, Packages: targets})
	if err != nil {
		return nil, err
	}
	return server.Explain(*copiesToCheck(p.settings.Copies), changes)
}

func describeObservation(o check.Observation, dir string) string {
	text := "requests change " + o.Name
	if o.File != "" {
		text += fmt.Sprintf(" (%s:%d)", shortPath(o.File, dir), o.Line)
	}
	text += ", which is outside the roots and ends with its copy: "

	if o.Outcome == check.IsMissing {
		return text + "in distgear.yaml, " + describeEdits(o.Lines)
	}
	return fmt.Sprintf("%s%s; %s, or add %s:%s to accept", text, o.Why, o.Do, observedState, o.Name)
}

// describeEdits words some lines of settings as changes of the file. To paste them would repeat a key, which is an error.
func describeEdits(lines []string) string {
	var edits []string
	for _, line := range lines {
		if key, value, _ := strings.Cut(line, ": "); key == "active" {
			edits = append(edits, "set active to "+value)
		} else {
			edits = append(edits, "add "+value+" to "+key)
		}
	}
	return strings.Join(edits, " and ")
}

// describeChanges is explainChanges without the source.
func describeChanges(changes []witness.Change, s settings.Copies) (lines []string) {
	declared := slices.Clone(s.Own)
	for _, entry := range s.Accept {
		if _, name, found := strings.Cut(entry, ":"); found {
			declared = append(declared, name)
		}
	}

	for _, c := range changes {
		if !c.IsListed(declared) {
			lines = append(lines, fmt.Sprintf("%s has changed, and would end with this copy: %s", c, c.Remedy()))
		}
	}
	return lines
}

// A privateWatch serves /private of a probe.
type privateWatch struct {
	settings settings.Copies
	busy     sync.Mutex // a copy has one set of notes

	mu     sync.Mutex
	copies map[int]*witness.Copy
}

// add is for launch.Options.Witnessed.
func (p *privateWatch) add(number int, c *witness.Copy) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.copies == nil {
		p.copies = map[int]*witness.Copy{}
	}
	p.copies[number] = c
}

// ServeHTTP implements http.Handler.
func (p *privateWatch) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// Balancers and orchestrators reach a probe's port without a token. A look takes processor time, and shows names of the source.
	if peer, _ := netip.ParseAddrPort(r.RemoteAddr); !peer.Addr().IsLoopback() {
		http.Error(w, "ask on the copy's own machine, or through a forwarded port", http.StatusForbidden)
		return
	}
	period := defaultWatch
	if r.URL.Query().Has("for") {
		var err error
		if period, err = durations.Parse(strings.TrimSpace(r.URL.Query().Get("for"))); err != nil || period <= 0 || period > longestWatch {
			http.Error(w, "for must be a time of up to an hour, such as 30s", http.StatusBadRequest)
			return
		}
	}
	if !p.busy.TryLock() {
		http.Error(w, "another request is looking at this copy", http.StatusConflict)
		return
	}
	defer p.busy.Unlock()

	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{}) // the server's own type supports this
	_ = http.NewResponseController(w).SetReadDeadline(time.Time{})
	look, err := p.watch(r.Context(), period)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}

	lines := describeChanges(look.Changes, p.settings)
	lines = append(lines, fmt.Sprintf("places that have changed outside the roots in %v: %d; compared %d objects with %s; longest pause %v",
		period, len(lines), look.Objects, bytesize.Format(int64(look.Bytes)), look.LongestPause.Round(time.Microsecond)))
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	_, _ = fmt.Fprintln(w, strings.Join(lines, "\n")) // the client has gone
}

// watch compares the private memory of all copies that have joined before and after a period.
func (p *privateWatch) watch(ctx context.Context, period time.Duration) (all witness.Look, err error) {
	p.mu.Lock()
	copies := slices.Collect(maps.Values(p.copies))
	p.mu.Unlock()

	var watched []*witness.Copy
	defer func() {
		for _, c := range watched {
			c.End()
		}
	}()
	for _, c := range copies {
		if _, err := c.Begin(); errors.Is(err, witness.ErrNotJoined) {
			continue
		} else if err != nil {
			return all, err
		}
		watched = append(watched, c)
	}
	if len(watched) == 0 {
		return all, witness.ErrNotJoined
	}

	select {
	case <-time.After(period):
	case <-ctx.Done():
		return all, context.Cause(ctx)
	}

	for _, c := range watched {
		look, err := c.Compare()
		if err != nil {
			return all, err
		}
		all.Changes, all.LongestPause = witness.Merge(all.Changes, look.Changes), max(all.LongestPause, look.LongestPause)
		all.Objects, all.Bytes = all.Objects+look.Objects, all.Bytes+look.Bytes
	}
	return all, nil
}
