package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// Config describes the node that joins. Name, Endpoint, Conn and Prefix are required. The endpoint
// must be serving already: the init event may run a plan on this node.
type Config struct {
	Name     string
	Version  string // of the program, for people
	Labels   map[string]string
	Endpoint *transport.Endpoint
	Conn     *broker.Conn
	Prefix   string // "dg.<cluster>", the endpoint's

	Kinds    func() []string       // kinds of command served; nil means none
	Load     func() members.Load   // called before each beat, must be quick; nil means none
	OnChange func(*members.Member) // called in order; slowness delays only further calls
	OnBatch  func()                // follows the calls of OnChange for changes that came together
	OnLeft   func(life uint64)     // precedes OnChange for a node that waits for the acknowledgement of its leave
	OnLapse  func()                // the lease has lapsed: running work must stop
	OnRenew  func()                // the lease is valid again
	OnGone   func(life uint64)     // a node that left by itself is forgotten: its life never comes back
	OnTTL    func(time.Duration)   // the hub's time-to-live, when it is known and when it changes; must be quick
	Logger   *slog.Logger          // nil means slog.Default()

	// OnStranger is called when the hub does not admit a former member again, because another has an unrelated handler
	// under one of its names. It must be quick.
	OnStranger func(reason string)

	// HasNewTraits reports whether Kinds has traits that no hub has accepted. A hub that starts empty takes those of
	// a resumed session for accepted, so the node then begins a new one. nil means false.
	HasNewTraits func() bool

	Level          uint8  // the highest feature level that the node understands
	OnOtherHistory func() // the hub was restored or has started empty, and lacks what it had; must be quick
}

// joinWarnAfter is when Open logs that the node is still waiting to join.
const joinWarnAfter = 3 * time.Second

// RefusedError means that the hub did not admit the node, because of its name, its protocol, or a
// failed init event. Nothing was changed.
type RefusedError struct{ Reason string }

// Error returns the reason in a sentence.
func (e *RefusedError) Error() string { return "the hub refused this node: " + e.Reason }

// ErrClosed is returned after Leave or Close.
var ErrClosed = errors.New("session: closed")

// Session is a node's session with the hub. It is safe for concurrent use.
//
// Open starts four goroutines, and with TLS one for WatchCertificates. Close waits for them:
//   - beatLoop joins, beats, renews the lease and calls OnTTL and OnStranger.
//   - leaseLoop calls OnLapse and OnRenew.
//   - followLoop maintains the View and calls OnGone.
//   - notifyLoop calls OnLeft, OnChange and OnBatch.
//
// They are separate so that neither a slow OnChange nor a fetch of the view can delay a beat or the
// notice of a lapse. The lease, the clock and the view are read without a lock. mu guards only the
// status, and is never held during a callback or a request.
type Session struct {
	cfg         Config
	start       time.Time // the origin of leaseEnd, with a monotonic reading
	clock       *clock
	leaseEnd    atomic.Int64  // ns after start
	ttl         atomic.Int64  // the hub's time-to-live, in ns
	level       atomic.Uint32 // the latest Stamp.Level
	isUnstored  atomic.Bool   // the latest Stamp.Unstored
	heardAt     atomic.Int64  // see HeardAt
	view        lazyView
	viewVersion atomic.Uint64 // of view, which this spares making
	kindsRev    atomic.Uint64 // incremented by SetKinds
	large       atomic.Bool   // more than smallCluster members are live
	placed      atomic.Bool   // NotePlacement was called since the last beat
	placing     atomic.Bool   // the beats ask for the commands in flight

	ctx          context.Context // of the session's goroutines
	cancel       context.CancelFunc
	wg           sync.WaitGroup
	unsubscribe  func()              // from the hub's broadcasts
	answers      chan answer         // to beatLoop
	beatNow      chan struct{}       // to beatLoop; buffer of 1: signals coalesce
	leaseChanged chan struct{}       // to leaseLoop; buffer of 1: signals coalesce
	viewInputs   *mailbox[viewInput] // to followLoop
	changes      *mailbox[notice]    // to notifyLoop
	warned       sync.Once
	certificates dueCertificates

	ttlKnown bool // OnTTL was called; belongs to beatLoop

	mu            sync.Mutex
	status        status
	statusChanged chan struct{} // closed and replaced when status changes
}

// status is the state of the session that other goroutines can wait for.
type status struct {
	hub         uint64 // Stamp.Hub of the granted join
	incarnation uint64
	joined      bool   // the hub has the session, as far as this node knows
	admitted    bool   // the node has been alive at least once
	kindsRev    uint64 // as sent with the granted join
	viewOf      uint64 // the ledger of the published view; 0: none yet
	refused     *RefusedError
	left        bool // Leave was called
	loads       loadStatus
}

// Open joins the cluster. It waits until the node is admitted and has a view, the hub refuses it
// (*RefusedError), or ctx ends. An error leaves nothing behind, except that after the end of ctx the
// hub may have a session, which will lapse.
func Open(ctx context.Context, cfg Config) (*Session, error) {
	s := newSession(cfg)
	if err := members.CheckName(cfg.Name); err != nil {
		return nil, &RefusedError{Reason: err.Error()}
	}

	stop, err := cfg.Conn.Subscribe(UpdateSubject(cfg.Prefix), s.queueBroadcast)
	if err != nil {
		s.cancel()
		return nil, err
	}
	s.unsubscribe = stop

	s.wg.Go(s.beatLoop)
	s.wg.Go(s.followLoop)
	s.wg.Go(s.notifyLoop)
	s.wg.Go(s.leaseLoop)
	if set := cfg.Conn.Certificates(); set != nil {
		s.wg.Go(func() { s.WatchCertificates(s.ctx, set) })
	}

	warning := time.AfterFunc(joinWarnAfter, func() { s.cfg.Logger.Warn("still waiting to join", "err", s.notAdmittedError()) })
	defer warning.Stop()
	err = s.awaitStatus(ctx, func(st *status) (bool, error) {
		if st.refused != nil && !st.admitted {
			return false, st.refused
		}
		return st.admitted && st.viewOf != 0, nil
	})
	if err == nil {
		return s, nil
	}

	s.Close()
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return nil, refused
	}
	return nil, fmt.Errorf("%w: %w", s.notAdmittedError(), err)
}

// notAdmittedError describes what the joining node is waiting for.
func (s *Session) notAdmittedError() error {
	switch name := s.cfg.Name; {
	case s.currentStatus().joined:
		return fmt.Errorf("joining as %q: the hub has not admitted this node yet (its init event runs, or its name is taken)", name)
	case !s.cfg.Conn.Up():
		return fmt.Errorf("joining as %q: not connected", name)
	default:
		return fmt.Errorf("joining as %q: no hub of %q responded", name, strings.TrimPrefix(s.cfg.Prefix, "dg."))
	}
}

func newSession(cfg Config) *Session {
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if cfg.Kinds == nil {
		cfg.Kinds = func() []string { return nil }
	}
	if cfg.Load == nil {
		cfg.Load = func() members.Load { return members.Load{} }
	}
	if cfg.OnChange == nil {
		cfg.OnChange = func(*members.Member) {}
	}
	if cfg.OnBatch == nil {
		cfg.OnBatch = func() {}
	}
	if cfg.OnLeft == nil {
		cfg.OnLeft = func(uint64) {}
	}
	if cfg.OnLapse == nil {
		cfg.OnLapse = func() {}
	}
	if cfg.OnRenew == nil {
		cfg.OnRenew = func() {}
	}
	if cfg.OnGone == nil {
		cfg.OnGone = func(uint64) {}
	}
	if cfg.OnOtherHistory == nil {
		cfg.OnOtherHistory = func() {}
	}
	if cfg.OnTTL == nil {
		cfg.OnTTL = func(time.Duration) {}
	}

	s := &Session{
		cfg: cfg, start: time.Now(),
		answers:       make(chan answer, 256), // far more than are in flight; an overflow acts like a lost message
		beatNow:       make(chan struct{}, 1),
		leaseChanged:  make(chan struct{}, 1),
		viewInputs:    newMailbox[viewInput](),
		changes:       newMailbox[notice](),
		statusChanged: make(chan struct{}),
	}
	s.clock = newClock(s.start)
	s.ttl.Store(int64(3 * time.Second))
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// TTL returns the session's time-to-live, which the hub sets.
func (s *Session) TTL() time.Duration { return time.Duration(s.ttl.Load()) }

// Level returns the cluster's feature level as of the last beat: see Stamp.Level.
func (s *Session) Level() uint8 { return uint8(s.level.Load()) }

// HeardAt returns when the latest request that renewed the lease was sent, in ns since 1970. What this node had
// published by then has reached NATS.
func (s *Session) HeardAt() int64 { return s.heardAt.Load() }

// IsUnstored returns Stamp.Unstored as of the last beat.
func (s *Session) IsUnstored() bool { return s.isUnstored.Load() }

// Valid reports whether the lease is valid at a time, which must come from time.Now in this process.
func (s *Session) Valid(now time.Time) bool { return int64(now.Sub(s.start)) < s.leaseEnd.Load() }

// View returns the current view of the members. It is never nil.
func (s *Session) View() *View { return s.view.get() }

// LifeState returns the state of a life, even for a while after the hub has forgotten it. A life whose
// session has ended may join again; it is then alive with a new incarnation.
func (s *Session) LifeState(life uint64) Life { return s.view.get().lifeState(life) }

// HubTime estimates the hub's clock at a local time, which must come from
// time.Now. The error is at most half the shortest of the last eight beats'
// round trips.
func (s *Session) HubTime(now time.Time) time.Time { return s.clock.at(now) }

// Incarnation returns the number of the latest session that the hub granted.
func (s *Session) Incarnation() uint64 { return s.currentStatus().incarnation }

// SetKinds sends the current result of Config.Kinds to the hub, and waits until the hub has it. If
// ctx ends first, SetKinds returns the cause, and the hub gets the kinds with the next join.
func (s *Session) SetKinds(ctx context.Context) error {
	rev := s.kindsRev.Add(1)
	for {
		st := s.currentStatus()
		switch {
		case st.left || s.ctx.Err() != nil:
			return ErrClosed
		case st.joined && st.kindsRev >= rev:
			return nil
		case st.joined:
			var r BeatReply
			err := s.callHub(ctx, KindKinds, KindsRequest{Life: s.life(), Incarnation: st.incarnation, Kinds: s.cfg.Kinds(), Rev: rev}, &r)
			switch {
			case err == nil && r.Reason != "" && !r.Again:
				return &RefusedError{Reason: r.Reason}
			case err == nil && !r.Again:
				return nil
			case err == nil:
				signal(s.beatNow) // beatLoop gets the same answer and joins again
			}
		}

		if err := s.awaitChange(ctx, 100*time.Millisecond); err != nil {
			return err
		}
	}
}

// Leave ends the session at the hub. After an error the session is still over on this node, and will
// lapse at the hub. OnLapse is not called.
func (s *Session) Leave(ctx context.Context) error {
	s.mu.Lock()
	st := s.status
	s.status.left = true
	s.wakeWaitersLocked()
	s.mu.Unlock()
	if st.left || s.ctx.Err() != nil {
		return nil //nolint:nilerr // it is over already, as it should be
	}

	for st.joined {
		var r BeatReply
		err := s.callHub(ctx, KindLeave, BeatRequest{Life: s.life(), Incarnation: st.incarnation}, &r)
		if err == nil {
			break
		}
		if ctx.Err() != nil {
			s.leaseEnd.Store(0)
			return fmt.Errorf("leaving: the hub did not respond: %w", context.Cause(ctx))
		}
		if s.ctx.Err() != nil {
			return ErrClosed
		}
		if err := sleep(ctx, 20*time.Millisecond); err != nil {
			continue // ctx has ended; the next round returns the error
		}
	}

	s.leaseEnd.Store(0)
	return nil
}

// Close stops the session's goroutines and waits for them, including running callbacks, so a
// callback must not call it. Unlike Leave, it does not notify the hub.
func (s *Session) Close() {
	if s.unsubscribe != nil {
		s.unsubscribe()
	}
	s.cancel()
	s.wg.Wait()

	s.leaseEnd.Store(0)
	s.updateStatus(func(*status) {}) // wake the waiters
}

// queueBroadcast passes a broadcast of the hub to the follower.
func (s *Session) queueBroadcast(data []byte) {
	if len(data) > 0 {
		s.viewInputs.put(viewInput{data: data})
	}
}

func (s *Session) life() uint64 { return uint64(s.cfg.Endpoint.ID()) }

func (s *Session) currentStatus() status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// updateStatus calls f with mu held, and wakes the goroutines that wait for a change.
func (s *Session) updateStatus(f func(*status)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(&s.status)
	s.wakeWaitersLocked()
}

func (s *Session) wakeWaitersLocked() {
	close(s.statusChanged)
	s.statusChanged = make(chan struct{})
}

// setViewOf records that a view of the given ledger has been published.
func (s *Session) setViewOf(hub uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.status.viewOf != hub {
		s.status.viewOf = hub
		s.wakeWaitersLocked()
	}
}

// awaitStatus waits until done returns true or an error, or ctx ends. done is called with mu held.
func (s *Session) awaitStatus(ctx context.Context, done func(*status) (bool, error)) error {
	for {
		s.mu.Lock()
		ok, err := done(&s.status)
		changed := s.statusChanged
		s.mu.Unlock()
		if ok || err != nil {
			return err
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// awaitChange waits until the status changes or atMost has passed.
func (s *Session) awaitChange(ctx context.Context, atMost time.Duration) error {
	s.mu.Lock()
	changed := s.statusChanged
	s.mu.Unlock()

	t := time.NewTimer(atMost)
	defer t.Stop()
	select {
	case <-changed:
	case <-t.C:
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-s.ctx.Done():
		return ErrClosed
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// callHub sends one request to the hub and decodes the answer into out.
func (s *Session) callHub(ctx context.Context, kind string, in, out any) error {
	rep, err := s.requestHub(ctx, kind, in)
	if err != nil {
		return err
	}
	return decodeReply(&rep, out)
}

// requestHub sends one request to the hub. It waits for a time-to-live, but at least a second, and
// does not retry.
func (s *Session) requestHub(ctx context.Context, kind string, in any) (wire.Report, error) {
	limit := max(s.TTL(), time.Second)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()

	input, err := json.Marshal(in)
	if err != nil {
		return wire.Report{}, err
	}
	return s.cfg.Endpoint.Do(ctx, transport.Hub, &wire.Command{Kind: kind, Input: input}, limit)
}

// decodeReply decodes the hub's answer from a report, or returns the report's error.
func decodeReply(rep *wire.Report, out any) error {
	if rep.Outcome != wire.OK {
		if rep.Error != nil {
			return fmt.Errorf("the hub: %s", rep.Error.Message)
		}
		return errors.New("the hub did not respond")
	}

	if err := json.Unmarshal(rep.Payload, out); err != nil {
		return fmt.Errorf("the hub's response: %w", err)
	}
	return nil
}

// warnOnce logs the session's first problem with a message, and drops later ones.
func (s *Session) warnOnce(msg string, err error) {
	s.warned.Do(func() { s.cfg.Logger.Warn(msg+" (logged once)", "err", err) })
}
