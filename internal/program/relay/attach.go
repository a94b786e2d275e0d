package relay

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/program/rawsocket"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Role says which process of a run to be.
type Role = program.Role

// The roles.
const (
	First  = program.First  // home if the name has no run, and otherwise a member
	Home   = program.Home   // refused if the name has a run
	Member = program.Member // waits until the name has a run
	Copy   = program.Copy   // of a server, whose state has the name
)

// ErrRefused is the error of Attach when the hub does not admit the process. The run is unchanged.
var ErrRefused = errors.New("the hub refuses this process")

// ErrNotAdmitted is the error of Attach when the hub refuses the access token or the certificate.
var ErrNotAdmitted = broker.ErrNotAdmitted

// ErrOtherBuild is an ErrRefused for a process whose binary is not that of the run.
var ErrOtherBuild = fmt.Errorf("%w", ErrRefused)

const (
	maxName    = 255 // bytes of a name or a build ID
	queryEvery = 250 * time.Millisecond

	// The default lease, as a multiple of the hub's time-to-live for nodes.
	memoryTTLs  = 3
	durableTTLs = 10
)

// Config says which run a process attaches to. Hub, Name and Build are required.
type Config struct {
	Hub         string // addresses, separated by commas
	Token       string // empty: the hub has none
	Credentials string // files for an external NATS, as in hub.Config
	TLS         string // folder of certificates; empty: none
	Cluster     string // empty means "default"

	Name  string // of the run, at most 255 bytes
	Build string // identifies the binary, at most 255 bytes; the same for all processes of a run
	Role  Role   // zero is First

	// ProcessName and Host are what operators see of the process. An empty Host means this machine,
	// and an empty ProcessName means the Host.
	ProcessName, Host string

	// Version and OneActive are what they see of the build of a Copy: see status.Copy and status.StateCopies.
	Version   string
	OneActive bool

	// Load, unless nil, returns the CPU time that the process has used so far, and its resident
	// memory in bytes. Any goroutine may call it, also before the process has started.
	Load func() (cpu time.Duration, memory int64)

	// Durable keeps the run in the ledger, so that it outlives a restart or take-over of the hub.
	// It is the same for all processes of a run. The state of a Copy is durable wherever it can be,
	// and Durable refuses other hubs.
	Durable bool

	// NeedsState is for a Copy that must not begin a state: see ErrNoState.
	NeedsState bool

	// Bypass, unless nil, makes the run that this process begins the lobby of a direct run. Visits is for the other
	// processes in a lobby, which send no reports.
	Bypass Bypass
	Visits bool

	// TTL is how long the relay may be silent before its process is lost. A cut link is
	// survived if it is over within two thirds of that. Zero means 3 times the hub's
	// TTL, and 10 times with Durable: 9 s and 30 s by default. A Copy always has the shorter one: the
	// others wait that long for its locks, and nothing is lost when it is started again.
	TTL time.Duration

	// Patience is how long a Copy or a process of a durable run waits for its hub beyond its lease. The
	// caller must keep the process from running meanwhile. Zero ends the process with its lease.
	Patience time.Duration

	// ConnectTimeout limits the wait for a hub, but not a Member's wait for home. Zero means 30 s.
	ConnectTimeout time.Duration

	// Notify, unless nil, receives a line for the user when the start takes long: no hub answers, or
	// fewer members than Awaited have joined a run of which this process is home. Home also reports
	// when the run waits for room at the hub. Any process reports when it waits beyond its lease, unless
	// it is Silent because another process speaks for it.
	Notify  func(line string)
	Awaited int
	Silent  bool

	Logger *slog.Logger // nil means no log
}

// Attach makes the process at the other end of conn part of a run, and returns when the process has
// its number. The process need not have started yet. ctx ends only this wait.
//
// The relay owns conn, and closes it after an error too. After success the caller must call Close.
func Attach(ctx context.Context, cfg Config, conn net.Conn) (*Process, error) {
	cfg.Cluster = cmp.Or(cfg.Cluster, "default")
	cfg.ConnectTimeout = cmp.Or(cfg.ConnectTimeout, 30*time.Second)
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Notify == nil {
		cfg.Notify = func(string) {}
	}

	// A relay sleeps between small messages.
	conn = rawsocket.Wrap(conn)

	p := newProcess(conn, address.Redact(cfg.Hub))
	p.build, p.bypass = cfg.Build, cfg.Bypass
	if p.isCopy = cfg.Role == Copy; p.isCopy {
		p.echoes = newEchoFilter(conn, &p.watch)
	}
	client := &storeClient{process: p, config: &cfg}
	err := cfg.check()
	if err == nil {
		err = p.openSession(ctx, &cfg)
	}
	if err == nil {
		_, err = p.hub.Subscribe(ledger.ProgramAnswerSubject(p.place.Prefix, uint64(p.session)), client.handleAnswer)
	}
	if err == nil {
		err = p.awaitAdmission(ctx, &cfg)
	}
	if err == nil {
		err = p.startReports(&cfg)
	}
	if err != nil {
		p.reportRefusal(ctx, &cfg, err)
		p.Close()
		if cfg.Role == Copy {
			return nil, fmt.Errorf("state %q: %w", cfg.Name, err)
		}
		return nil, fmt.Errorf("program %q: %w", cfg.Name, err)
	}

	switch {
	case cfg.Role == Copy:
		p.serveCopy(&cfg)
	case p.number == protocol.Home:
		p.goroutines.Go(client.forwardHome)
		p.goroutines.Go(func() { p.watchArrivals(&cfg) })
		p.goroutines.Go(func() { p.watchRoom(&cfg) })
	default:
		p.goroutines.Go(func() { p.forwardToHub(conn) })
	}
	if cfg.Durable {
		p.goroutines.Go(func() { p.askForRoom(&cfg) })
	}
	if cfg.Bypass != nil || cfg.Visits {
		p.goroutines.Go(func() { p.leaveWithHub(&cfg) })
	}
	if p.IsPatient() && !cfg.Silent {
		p.goroutines.Go(func() { p.watchLease(&cfg) })
	}
	p.goroutines.Go(p.forwardToProcess)
	return p, nil
}

// Warning returns what the user should know about the connection to the hub, or "".
func (p *Process) Warning() string {
	if p.hub.ExposesToken() {
		return broker.ExposedTokenWarning
	}
	return ""
}

// check trims the token, and returns all faults of the configuration.
func (cfg *Config) check() (err error) {
	cfg.Token, err = address.Token(cfg.Token)
	faults := []error{err}
	if cfg.Hub == "" {
		faults = append(faults, errors.New("the hub's address is missing"))
	}
	if cfg.Name == "" || len(cfg.Name) > maxName {
		faults = append(faults, fmt.Errorf("the name has %d bytes, not 1 to %d", len(cfg.Name), maxName))
	}
	if cfg.Build == "" || len(cfg.Build) > maxName {
		faults = append(faults, fmt.Errorf("the build ID has %d bytes, not 1 to %d", len(cfg.Build), maxName))
	}
	if cfg.Role > Copy {
		faults = append(faults, fmt.Errorf("there is no role %d", cfg.Role))
	}
	if cfg.TTL < 0 {
		faults = append(faults, fmt.Errorf("the TTL %v is negative", cfg.TTL))
	}
	return errors.Join(faults...)
}

// openSession connects to the hub and opens the program's object.
func (p *Process) openSession(ctx context.Context, cfg *Config) (err error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.ConnectTimeout)
	defer cancel()

	name, secret := proto.ProgramPrefix+cfg.Name, cryptorand.Text()
	var once sync.Once
	p.hub, err = broker.Dial(ctx, broker.ConnConfig{
		URLs: cfg.Hub, Token: cfg.Token, Credentials: cfg.Credentials, Name: "distgear program " + cfg.Name, Logger: cfg.Logger,
		TLS: cfg.TLS, Claim: name, ClaimSecret: secret, WrapSocket: rawsocket.Wrap,
		OnRetry: func(cause error) {
			once.Do(func() {
				cfg.Notify(fmt.Sprintf("no hub responds at %s, trying for %v: %v", p.hubName, cfg.ConnectTimeout, cause))
			})
		},
		OnUp: func() {
			if client := p.client.Load(); client != nil {
				client.Reconnected()
			}
			select {
			case p.reconnected <- struct{}{}:
			default:
			}
		},
	})
	if err != nil {
		return err
	}

	slow := time.AfterFunc(quietWait, func() {
		cfg.Notify(fmt.Sprintf("the server at %s has no hub of the cluster %q yet, or its ledger is busy; trying for %v", p.hubName, cfg.Cluster, cfg.ConnectTimeout))
	})
	place, err := askHub(ctx, p.hub, cfg, 0)
	slow.Stop()
	if err != nil {
		return err
	}
	if place.IsBelowMinLevel() {
		return fmt.Errorf("%w: the cluster at %s is below feature level %d: upgrade all hubs to release %s or a later one, and start all without --max-level",
			ErrRefused, p.hubName, proto.MinLevel, proto.MinRelease)
	}
	if cfg.Role == Copy {
		if err := p.checkPlaceOfCopy(cfg, &place); err != nil {
			return err
		}
		cfg.Durable = place.Durable
	}
	if place.Refusal != "" {
		return fmt.Errorf("%w: %s", ErrRefused, place.Refusal)
	}
	p.place = place

	ttl := memoryTTLs * proto.TTL(place.TTL)
	if cfg.Durable && cfg.Role != Copy {
		ttl = durableTTLs * proto.TTL(place.TTL)
	}
	ttl = proto.TTL(uint64(cmp.Or(cfg.TTL, ttl).Milliseconds())) // as the hub will read it
	p.leaseClock = leaseClock{tolerance: ttl / 32, steady: readClocks()}

	if cfg.Durable || cfg.Role == Copy {
		p.patience = cfg.Patience
	}
	client := ledger.New(ledger.Config{Conn: p.hub, Prefix: place.Prefix, Name: name, TTL: ttl, Patience: p.patience, Logger: cfg.Logger})
	p.client.Store(client)
	p.object = client.Object(proto.KindProgram, name, 0, (*sink)(p))
	if cfg.Role == Copy { // a full disk also holds up its start
		p.goroutines.Go(func() { p.watchRoom(cfg) })
	}

	p.session, err = p.object.Open(ctx)
	p.will = Will{
		Hub: cfg.Hub, Token: cfg.Token, Credentials: cfg.Credentials, TLS: cfg.TLS, Claim: name, ClaimSecret: secret,
		Prefix: place.Prefix, Session: p.session, TTL: ttl,
	}
	if err != nil && client.DiskFull() {
		return fmt.Errorf("the disk of the hub at %s is full, or cannot be written; free some space on it: %w", p.hubName, context.Cause(ctx))
	}
	return err
}

// askHub asks where the run is kept, until a hub answers. Unless process is 0, the answer also names that process.
func askHub(ctx context.Context, hub *broker.Conn, cfg *Config, process uint32) (place proto.ProgramAnswer, err error) {
	prefix, id := "dg."+cfg.Cluster, rand.Uint64()
	if hub.Confined() {
		id = hub.Life()
	}
	query, err := json.Marshal(proto.ProgramQuery{
		ID: id, Name: cfg.Name, Durable: cfg.Durable, Process: process,
		Heap: true, Copy: cfg.Role == Copy,
	})
	if err != nil {
		return place, err
	}

	answers := make(chan []byte, 1) // the first answer counts
	stop, err := hub.Subscribe(ledger.ProgramAnswerSubject(prefix, id), func(data []byte) {
		select {
		case answers <- data:
		default:
		}
	})
	if err != nil {
		return place, err
	}
	defer stop()

	for {
		_ = hub.Publish(ledger.ProgramQuerySubject(prefix), query) // it is repeated
		select {
		case data := <-answers:
			err = json.Unmarshal(data, &place)
			return place, err
		case <-time.After(queryEvery):
		case <-ctx.Done():
			return place, fmt.Errorf("no hub of the cluster %q responds at %s (is it too old to run programs, or does its disk stall?): %w",
				cfg.Cluster, address.Redact(cfg.Hub), context.Cause(ctx))
		}
	}
}

func (p *Process) awaitAdmission(ctx context.Context, cfg *Config) error {
	if err := p.Err(); err != nil {
		return err
	}
	p.send(proto.Op{Verb: proto.VerbProgramAttach, A: uint64(cfg.Role), Key: []byte(cfg.Build)})

	select {
	case <-p.admitted:
		return nil
	case <-p.done:
		return p.Err() // nil if the process was admitted to a run that has ended since
	case <-ctx.Done():
		return fmt.Errorf("waiting for the run to begin: %w", context.Cause(ctx))
	}
}
