package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// The errors of commands that were not sent.
var (
	ErrOverloaded = errors.New("link: too many commands in flight to this destination")
	ErrTooLarge   = errors.New("link: command is larger than a message may be")
	ErrOver       = errors.New("link: the destination's session is over")
	ErrClosed     = errors.New("link: endpoint is closed")
)

// ID identifies one life of an endpoint. Except for Hub, an ID is never used again.
type ID uint64

// Hub addresses the hub that currently decides, whichever process that is.
const Hub ID = 0

// NewID makes an ID from the time in ms and 22 random bits.
func NewID(now time.Time) ID {
	return ID(uint64(now.UnixMilli())<<22 | uint64(rand.Uint32()>>10))
}

// String returns the form used in subjects.
func (id ID) String() string { return strconv.FormatUint(uint64(id), 16) }

// Config configures an endpoint. ID, Conn, Runner and Serve are required.
type Config struct {
	ID     ID             // Hub for the endpoint that answers as the hub
	Name   string         // sent with every message; at most 255 bytes
	Prefix string         // of all subjects
	Conn   *broker.Conn   // not closed by the endpoint
	Runner *runner.Pool   // runs Serve
	Serve  func(*Inbound) // runs a command and replies once
	Gone   *wire.Error    // the error of an undelivered command; nil: a text without flags
	Logger *slog.Logger   // nil means slog.Default()

	// MayConnect reports whether a direct connection to a peer may begin, and go on. It must be quick
	// and must not call the endpoint. Nil means that all messages pass the server.
	MayConnect func(ID) bool

	Sealing Sealing // the zero value: all messages are plain

	roundInterval time.Duration // for tests: replaces the constant
}

// Endpoint sends commands to other endpoints and serves theirs. It is safe for concurrent use. It
// has a link for each peer with which it has exchanged messages, and an inbox for each peer that has sent commands.
//
// Goroutines:
//   - Callers of Start, Send and Inbound.Reply append frames to a link's buffer. They never wait for
//     the network.
//   - flushLoop publishes the buffers. A link with a direct connection has a writer and a reader of
//     its own instead; see directPath.
//   - The connection calls handleMessage, which delivers reports and passes commands to
//     Config.Runner, and on another goroutine handleUndelivered.
//   - sweepLoop advances the clock, asks for missing outcomes and reports timeouts. It dozes while
//     nothing but beats is sent, since waking a process costs more than all else that an idle node does.
//
// Close waits for flushLoop, sweepLoop and the goroutines of direct connections.
//
// Locks: link.sendMu is taken before dirtyMu, that before link.mu, and mu is never held together with either. Receivers and
// Config.Serve are called without any of them.
type Endpoint struct {
	cfg    Config
	header []byte   // begins every outgoing message
	stops  []func() // end the subscriptions

	links   atomic.Pointer[map[ID]*link] // copy on write, under mu
	mu      sync.RWMutex
	inboxes map[ID]*inbox
	ended   map[ID]int64 // link.endedAt of the peers that have no link

	dirtyMu   sync.Mutex
	dirty     []*link       // links with frames to publish
	wakeFlush chan struct{} // buffer of 1: one signal covers all of dirty

	recvMu        sync.Mutex // held by handleMessage, before all other locks
	recv          receiveState
	waiters       sync.Pool
	quit          chan struct{}
	wg            sync.WaitGroup
	malformedOnce sync.Once
	unopenedOnce  sync.Once
	closed        atomic.Bool
	session       atomic.Uint32 // see BeginSession
	coarseNow     atomic.Int64  // see now; 0 while sweepLoop dozes
	active        atomic.Bool   // keepSweeping was called since the last sweep
	wakeSweep     chan struct{} // buffer of 1: signals coalesce
	directPaths   atomic.Int32  // that are being set up, or in use

	Counters Counters
}

// Open starts an endpoint. It receives messages from the moment Open returns.
func Open(cfg Config) (*Endpoint, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}

	e := &Endpoint{
		cfg:       cfg,
		header:    wire.AppendHeader(nil, uint64(cfg.ID), cfg.Name),
		inboxes:   map[ID]*inbox{},
		ended:     map[ID]int64{},
		wakeFlush: make(chan struct{}, 1),
		wakeSweep: make(chan struct{}, 1),
		quit:      make(chan struct{}),
	}
	e.links.Store(&map[ID]*link{})
	e.updateClock()

	if err := e.subscribe(); err != nil {
		return nil, err
	}
	e.wg.Go(e.flushLoop)
	e.wg.Go(e.sweepLoop)
	return e, nil
}

func (e *Endpoint) subscribe() error {
	stop, err := e.cfg.Conn.Subscribe(e.subject(e.cfg.ID), e.handleMessage)
	if err != nil {
		return err
	}
	e.stops = append(e.stops, stop)

	if e.cfg.ID == Hub { // the hub sends no commands
		return nil
	}
	if stop, err = e.cfg.Conn.Undelivered(e.subject(e.cfg.ID)+".", e.handleUndelivered); err != nil {
		e.unsubscribe()
		return err
	}
	e.stops = append(e.stops, stop)

	if e.cfg.Conn.Confined() {
		if stop, err = e.cfg.Conn.SubscribePairs(e.handlePairMessage); err != nil {
			e.unsubscribe()
			return err
		}
		e.stops = append(e.stops, stop)
	}
	return nil
}

func (e *Endpoint) unsubscribe() {
	for _, stop := range e.stops {
		stop()
	}
}

// ID returns the endpoint's ID.
func (e *Endpoint) ID() ID { return e.cfg.ID }

// Close stops the endpoint after a last flush. Commands in flight are reported
// as unknown. It does not wait for handlers that run.
func (e *Endpoint) Close() {
	if e.closed.Swap(true) {
		return
	}

	e.unsubscribe()
	close(e.quit)
	e.wg.Wait()

	for _, l := range e.allLinks() {
		l.closeDirect()
		l.flush()
		l.endSession(e.now())
	}
}

func (e *Endpoint) subject(id ID) string { return Subject(e.cfg.Prefix, id) }

// Subject returns the subject on which an endpoint receives.
func Subject(prefix string, id ID) string {
	if id == Hub {
		return prefix + ".hub"
	}
	return prefix + ".n." + id.String()
}

// now returns the time of sweepLoop's last round, in ns since 1970. That is precise enough for
// timeouts, and saves reading the clock for each command.
func (e *Endpoint) now() int64 {
	if now := e.coarseNow.Load(); now != 0 {
		return now
	}
	return time.Now().UnixNano()
}

func (e *Endpoint) updateClock() { e.coarseNow.Store(time.Now().UnixNano()) }

// Start sends a command, and reports its outcome to r. If timeout is positive and no report arrives
// within it, r receives unknown. An error means that nothing was sent and r is not called.
func (e *Endpoint) Start(to ID, c *wire.Command, timeout time.Duration, r Receiver) (Ref, error) {
	if e.closed.Load() {
		return Ref{}, ErrClosed
	}
	size := wire.CommandSize(c)
	if size > maxBatch && size > e.cfg.Conn.MaxPayload()-512 { // small commands skip the lock in MaxPayload
		return Ref{}, ErrTooLarge
	}

	l := e.linkTo(to)
	if l.wouldExpose(c) {
		return Ref{}, ErrNoKey
	}

	now, reserve := e.now(), Slots/64
	deadline := int64(0)
	if timeout > 0 {
		deadline = now + int64(timeout)
	}
	if c.Flags&wire.Undo != 0 {
		reserve = 0 // undos may use the reserved slots, so that overload cannot block a rollback
	}

	l.mu.Lock()
	ref, err := l.occupyLocked(r, now, deadline, reserve, size)
	if err != nil {
		l.mu.Unlock()
		return Ref{}, err
	}

	l.reserveLocked(size)
	if e.tracksDelivery(to, c) {
		l.slots.at(ref.slot).message = l.trackLocked()
	}
	n := len(l.buf)
	l.buf = wire.AppendCommand(l.buf, ref.slot, ref.gen, c)
	l.bytes += len(l.buf) - n
	l.sendAndUnlock(l.used == 1)
	return ref, nil
}

// StartAtHub is Start for the hub, but publishes the command on the caller's goroutine, which may wait for
// the network. It is for beats, which must not wait for the turn of flushLoop in a busy process.
func (e *Endpoint) StartAtHub(c *wire.Command, timeout time.Duration, r Receiver) (Ref, error) {
	l := e.linkTo(Hub)
	l.mu.Lock()
	l.queued = true // so that Start wakes no other goroutine
	l.mu.Unlock()

	ref, err := e.Start(Hub, c, timeout, r)
	l.flush()

	// The command needs no sweep until the next one finds it unanswered.
	l.mu.Lock()
	others := l.used > 1 || l.used == 1 && l.findLocked(ref) == nil
	l.mu.Unlock()
	if others {
		e.keepSweeping()
	}
	return ref, err
}

// Cancel asks the destination to stop a command, and asks again until the outcome has arrived. The
// outcome is still reported.
func (e *Endpoint) Cancel(to ID, ref Ref) { e.linkTo(to).cancel(ref, e.now()) }

// Detach drops the receiver of a command. The slot stays occupied until the outcome arrives.
func (e *Endpoint) Detach(to ID, ref Ref) {
	l := e.linkTo(to)
	l.mu.Lock()
	if s := l.findLocked(ref); s != nil {
		s.receiver, s.deadline = nil, 0
	}
	l.mu.Unlock()
}

// Do sends a command and waits for its outcome. When ctx ends first the
// command is cancelled, and the error is the cause: its outcome is unknown.
// Other errors mean that it was not sent.
func (e *Endpoint) Do(ctx context.Context, to ID, c *wire.Command, timeout time.Duration) (r wire.Report, err error) {
	w, ref, err := e.Ask(to, c, timeout)
	if err != nil {
		return r, err
	}
	if !e.Await(ctx, to, w, ref, &r) {
		return r, context.Cause(ctx)
	}
	return r, nil
}

// Ask is the first half of Do: it sends. Await must follow.
func (e *Endpoint) Ask(to ID, c *wire.Command, timeout time.Duration) (*Waiter, Ref, error) {
	w, _ := e.waiters.Get().(*Waiter)
	if w == nil {
		w = NewWaiter()
	}
	ref, err := e.Start(to, c, timeout, w)
	return w, ref, err
}

// Await is the second half of Do: it stores the report in r. If ctx ends first, it cancels the
// command and returns false; the outcome is then unknown.
func (e *Endpoint) Await(ctx context.Context, to ID, w *Waiter, ref Ref, r *wire.Report) bool {
	if !w.Wait(ctx, r) {
		e.Cancel(to, ref)
		e.Detach(to, ref)
		return false
	}

	if r.Outcome != wire.Unknown && !w.hooked { // nothing can call w any more
		w.reset()
		e.waiters.Put(w)
	}
	return true
}

// Send sends a one-way command. It blocks while the destination is a full window behind. Nil does
// not mean that the command arrived.
func (e *Endpoint) Send(ctx context.Context, to ID, c *wire.Command) error {
	size := wire.CommandSize(c)
	if size > maxBatch && size > e.cfg.Conn.MaxPayload()-512 {
		return ErrTooLarge
	}

	l := e.linkTo(to)
	if l.wouldExpose(c) {
		return ErrNoKey
	}

	for {
		if e.closed.Load() {
			return ErrClosed
		}

		l.mu.Lock()
		if l.endedAt != 0 {
			l.mu.Unlock()
			return ErrOver
		}
		if l.sendsIssued-l.sendsCredited < sendWindow {
			l.sendsIssued++
			if !strings.HasPrefix(c.Kind, "_") {
				l.lastSendAt = e.now()
			}
			more := l.sendsIssued-l.sendsCredited < sendWindow
			l.reserveLocked(size)
			n := len(l.buf)
			l.buf = wire.AppendSend(l.buf, l.sendsIssued, c)
			l.bytes += len(l.buf) - n
			l.scheduleFlushAndUnlock()
			if more {
				l.wakeSenders() // pass the signal on to the next blocked sender
			}
			return nil
		}
		l.mu.Unlock()

		select {
		case <-l.credit:
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ErrOverloaded, context.Cause(ctx))
		case <-e.quit:
			return ErrClosed
		}
	}
}

// CountSentSince returns to how many peers the program may have made a Send after a time, in ns since 1970.
func (e *Endpoint) CountSentSince(since int64) (peers int) {
	for _, l := range e.allLinks() {
		l.mu.Lock()
		if l.lastSendAt != 0 && l.lastSendAt+int64(2*sweepInterval) > since { // the clock of lastSendAt lags
			peers++
		}
		l.mu.Unlock()
	}
	return peers
}

// Load returns the number of commands in flight to a destination, for load balancing. If the
// destination has recently refused a command or missed a timeout, Load adds a penalty that ranks it
// behind all others.
func (e *Endpoint) Load(to ID) int {
	l := (*e.links.Load())[to]
	if l == nil {
		return 0
	}

	n := int(l.load.Load())
	if at := l.doubtedAt.Load(); at != 0 && e.now()-at < int64(doubtDuration) {
		n += doubtPenalty
	}
	return n
}

// PeerEnded records that a peer's session is over. Commands in flight to it are reported as unknown,
// and new ones are refused.
func (e *Endpoint) PeerEnded(id ID) {
	if l := e.linkOrNoteEnd(id, e.now()); l != nil {
		l.endSession(e.now())
	}
}

// PeerLeft records that a peer has ended its own session after sending all its reports. New commands
// are refused at once. Those in flight are reported as unknown only after a second, because their
// reports may still be on the way.
func (e *Endpoint) PeerLeft(id ID) {
	if l := e.linkOrNoteEnd(id, e.now()); l != nil {
		l.refuseCommands(e.now())
	}
}

// linkOrNoteEnd returns the link to a peer. If there is none, it records endedAt for the link that
// may be made later, and returns nil: most members of a large cluster never talk to this one.
func (e *Endpoint) linkOrNoteEnd(id ID, endedAt int64) *link {
	e.mu.Lock()
	defer e.mu.Unlock()

	l := (*e.links.Load())[id]
	if l == nil && endedAt != 0 {
		e.ended[id] = endedAt
	} else {
		delete(e.ended, id)
	}
	return l
}

// PeerRejoined records that a peer whose session was over has joined again with the same ID, and
// asks it for all outstanding outcomes.
func (e *Endpoint) PeerRejoined(id ID) {
	l := e.linkOrNoteEnd(id, 0)
	if l == nil {
		return
	}

	l.mu.Lock()
	l.endedAt = 0
	l.mu.Unlock()
	l.doubtedAt.Store(0)
	l.sweep(e.now(), true)
}

// Reconnected asks all peers for outstanding outcomes, and sends them a hello so that they do the
// same. The owner of the connection calls it after each reconnection.
func (e *Endpoint) Reconnected() {
	e.Counters.Reconnected.Add(1)
	for _, l := range e.allLinks() {
		l.sendControl(1, wire.AppendHello)
		l.resetCredit()
		l.sweep(e.now(), true)
	}
}

// BeginSession notes that the commands which have arrived so far were sent to an earlier session of this node.
func (e *Endpoint) BeginSession() { e.session.Add(1) }

// CancelRunning cancels the context of every running inbound command for which pick returns true.
// pick must not call the endpoint.
func (e *Endpoint) CancelRunning(pick func(*Inbound) bool) {
	for _, b := range e.allInboxes() {
		b.cancelRunning(pick)
	}
}

// linkTo returns the link to a peer, and creates it at first use.
func (e *Endpoint) linkTo(id ID) *link {
	if l := (*e.links.Load())[id]; l != nil {
		return l
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	links := *e.links.Load()
	l := links[id]
	if l == nil {
		l = &link{
			endpoint:    e,
			to:          id,
			subject:     cmp.Or(e.cfg.Conn.PairSubject(uint64(id)), e.subject(id)),
			replyPrefix: e.subject(e.cfg.ID) + "." + id.String() + ".",
			credit:      make(chan struct{}, 1),
			endedAt:     e.ended[id],
		}
		delete(e.ended, id)
		links = maps.Clone(links)
		links[id] = l
		e.links.Store(&links)
	}
	return l
}

func (e *Endpoint) allLinks() []*link {
	return slices.Collect(maps.Values(*e.links.Load()))
}

// inboxFor returns the inbox for a peer, and creates it at first use.
func (e *Endpoint) inboxFor(id ID, name []byte) *inbox {
	e.mu.RLock()
	b := e.inboxes[id]
	e.mu.RUnlock()
	if b != nil {
		return b
	}

	l := e.linkTo(id)
	e.mu.Lock()
	defer e.mu.Unlock()
	if b = e.inboxes[id]; b == nil {
		b = &inbox{endpoint: e, id: id, name: string(name), link: l, mu: &l.mu}
		e.inboxes[id] = b
	}
	return b
}

func (e *Endpoint) allInboxes() []*inbox {
	e.mu.RLock()
	defer e.mu.RUnlock()
	return slices.Collect(maps.Values(e.inboxes))
}

// markDirty queues a link for flushLoop and wakes it.
func (e *Endpoint) markDirty(l *link) {
	e.dirtyMu.Lock()
	e.dirty = append(e.dirty, l)
	e.dirtyMu.Unlock()
	e.keepSweeping()

	select {
	case e.wakeFlush <- struct{}{}:
	default:
	}
}

// bufferedBytes returns how many bytes the dirty links have buffered.
func (e *Endpoint) bufferedBytes() (n int) {
	e.dirtyMu.Lock()
	defer e.dirtyMu.Unlock()
	for _, l := range e.dirty {
		l.mu.Lock()
		n += l.bytes
		l.mu.Unlock()
	}
	return n
}

// flushLoop publishes the buffers of dirty links until the endpoint is closed.
func (e *Endpoint) flushLoop() {
	var batch []*link
	buffered := e.bufferedBytes // bound once
	for {
		select {
		case <-e.wakeFlush:
		case <-e.quit:
			return
		}

		e.cfg.Conn.Gather(buffered)
		e.dirtyMu.Lock()
		batch, e.dirty = e.dirty, batch[:0]
		e.dirtyMu.Unlock()

		for i, l := range batch {
			l.flush()
			batch[i] = nil
		}
		e.cfg.Conn.Settle()
	}
}

const (
	sweepInterval = 250 * time.Millisecond
	roundInterval = 10 * time.Second // of what need not be done in each sweep
)

// sweepLoop advances the clock and sweeps links and inboxes until the endpoint is closed.
func (e *Endpoint) sweepLoop() {
	t := time.NewTicker(sweepInterval)
	defer t.Stop()

	betweenRounds := cmp.Or(e.cfg.roundInterval, roundInterval)
	for round := time.Now(); ; {
		select {
		case <-t.C:
		case <-e.quit:
			return
		}

		newRound := time.Since(round) >= betweenRounds
		if newRound {
			round = time.Now()
		}
		if active := e.active.Swap(false); e.sweep(newRound) || active {
			continue
		}

		t.Reset(betweenRounds)
		for e.coarseNow.Store(0); !e.active.Load(); { // in this order; see keepSweeping
			select {
			case <-e.wakeSweep:
			case round = <-t.C:
				e.sweep(true)
				e.coarseNow.Store(0)
			case <-e.quit:
				return
			}
		}
		e.updateClock()
		t.Reset(sweepInterval)
	}
}

// sweep sweeps once, and reports whether a link has commands in flight or a direct connection.
func (e *Endpoint) sweep(newRound bool) (busy bool) {
	e.updateClock()
	now := e.now()
	for _, l := range *e.links.Load() {
		l.sweep(now, false)
		l.sweepDirect(newRound)

		l.mu.Lock()
		busy = busy || l.used > 0 || l.queued || l.direct.path != nil
		l.mu.Unlock()
	}

	if newRound {
		for _, b := range e.allInboxes() {
			b.sweep(now)
		}
	}
	return busy
}

// keepSweeping wakes sweepLoop if it dozes. It is called after a link has got something to sweep.
func (e *Endpoint) keepSweeping() {
	if !e.active.Load() && !e.active.Swap(true) && e.coarseNow.Load() == 0 {
		select {
		case e.wakeSweep <- struct{}{}:
		default:
		}
	}
}

// Forget drops all state of a peer that has ended for good. A peer that may rejoin must not be
// forgotten: the slots would start at generation 1 again, and the peer would answer new commands
// with old outcomes.
func (e *Endpoint) Forget(id ID) {
	l := e.linkOrNoteEnd(id, 0)
	if l == nil {
		return
	}
	l.endSession(e.now())
	l.closeDirect()

	e.mu.Lock()
	links := maps.Clone(*e.links.Load())
	delete(links, id)
	e.links.Store(&links)
	delete(e.inboxes, id)
	e.mu.Unlock()
}
