package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// Tier is where a server keeps its logs, and so what an acknowledgement
// survives. The zero value keeps none.
type Tier int

// The tiers, from the cheapest to the safest.
const (
	None   Tier = iota // no logs: the server only passes messages on
	Memory             // logs end with the server, unless a majority of its cluster survives
	File               // survives the end of the process, and after 100 ms also a power loss
	Sync               // on disk before the acknowledgement
)

// String describes the tier for the message at start.
func (t Tier) String() string {
	switch t {
	case None:
		return "none"
	case Memory:
		return "memory"
	case File:
		return "file, synced every 100ms"
	case Sync:
		return "file, synced always"
	}
	return fmt.Sprintf("Tier(%d)", int(t))
}

// Cluster configures the embedded servers of several hubs as one NATS cluster.
type Cluster struct {
	Name   string   // the same for all; empty means "distgear"
	Server string   // this server's name, unique and stable across restarts; letters, digits, '-' and '_'
	Listen string   // host:port where the other servers connect
	Routes []string // host:port of the servers, with or without this one; three replicas need three
}

// routeReports is the number of failed attempts to reach another server of the cluster per line in
// the log. The server makes one attempt a second.
const routeReports = 60

const (
	// syncInterval is how often the tier File syncs. It has no measurable cost.
	syncInterval = 100 * time.Millisecond

	// upkeepInterval takes its place in the other tiers, where NATS only compacts and closes files
	// then. NATS starts that timer without a lock, so a short one races with the opening of a store.
	upkeepInterval = 10 * time.Second
)

// catchUpWindow is how many bytes may be on their way to servers that copy a log. Both ends hold them
// several times over. It fills 10 Gbit/s up to a round trip of 6 ms.
const catchUpWindow = 8 << 20

// errLocked is returned by flock for a file that is locked already.
var errLocked = errors.New("taken")

// LockName is the file that LockDir locks.
const LockName = "distgear.lock"

// ErrDirInUse is the error of LockDir for a directory that is locked already.
var ErrDirInUse = errors.New("used by another process")

// LockDir creates a store directory and locks it. NATS itself lets two servers open one directory,
// and both would acknowledge writes.
func LockDir(dir string) (*os.File, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("store directory: %w", err)
	}

	f, err := flock(filepath.Join(dir, LockName))
	switch {
	case errors.Is(err, errLocked):
		return nil, fmt.Errorf("store directory %s is %w: a hub runs on it already; stop that one or give this one a directory of its own", dir, ErrDirInUse)
	case err != nil:
		return nil, fmt.Errorf("store directory %s: %w", dir, err)
	}
	return f, nil
}

// UnlockDir releases the lock of LockDir, and closes its file. The caller has synced what it wrote there.
func UnlockDir(lock *os.File) {
	unlock(lock)
	_ = lock.Close()
}

// tempDirPrefix begins the names of temporary store directories.
const tempDirPrefix = "distgear-memory-"

// abandonedAfter is the age at which an unlocked temporary directory counts as abandoned. The
// creator of a younger one may be about to lock it.
const abandonedAfter = time.Minute

// removeAbandonedDirs removes the temporary directories beside dir that killed processes have left.
func removeAbandonedDirs(dir string) {
	all, _ := filepath.Glob(filepath.Join(filepath.Dir(dir), tempDirPrefix+"*")) // the pattern is valid
	for _, other := range all {
		if i, err := os.Stat(other); err != nil || other == dir || time.Since(i.ModTime()) < abandonedAfter {
			continue
		}
		if f, err := flock(filepath.Join(other, LockName)); err == nil {
			_ = f.Close()
			_ = os.RemoveAll(other) // another process may have removed it
		}
	}
}

// configureStore sets the options for the tier and the cluster, and locks the store directory. The
// caller must call releaseStore in the end, also after an error.
func (s *Server) configureStore(opts *server.Options, cfg *ServerConfig) (err error) {
	s.tier = cfg.Tier
	if cfg.Cluster != nil {
		if err := configureCluster(opts, cfg); err != nil {
			return err
		}
	}
	if cfg.Tier == None {
		return nil
	}

	dir := cfg.Dir
	switch {
	case dir == "" && cfg.Tier != Memory:
		return fmt.Errorf("tier %q needs a directory", cfg.Tier)
	case dir == "": // clustered servers keep their metadata on disk even if logs are in memory
		if dir, err = os.MkdirTemp("", tempDirPrefix+"*"); err != nil {
			return fmt.Errorf("store directory: %w", err)
		}
		s.tempDir = dir
		removeAbandonedDirs(dir)
	}

	if !cfg.Locked {
		if s.lock, err = LockDir(dir); err != nil {
			return err
		}
	}

	opts.JetStream = true
	opts.StoreDir = dir
	opts.DisableJetStreamBanner = true
	if opts.SyncInterval = upkeepInterval; cfg.Tier == File && !cfg.CallerSyncs {
		opts.SyncInterval = syncInterval
	}
	opts.SyncAlways = cfg.Tier == Sync
	opts.JetStreamMaxStore = cmp.Or(cfg.MaxStore, cfg.nearlyFull)
	opts.JetStreamMaxCatchup = catchUpWindow
	s.fixedLimit = cfg.MaxStore > 0
	opts.NoSystemAccount = cfg.Cluster == nil
	return nil
}

// configureCluster checks cfg.Cluster and sets the options for it.
func configureCluster(opts *server.Options, cfg *ServerConfig) error {
	c := cfg.Cluster
	host, port, err := splitAddr(c.Listen)
	if err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	if cfg.Token == "" && cfg.Policy == nil && !Loopback(host) {
		return fmt.Errorf("refusing to cluster on %s without a token: set Token (DISTGEAR_TOKEN) here and on every hub and node, or cluster on 127.0.0.1", c.Listen)
	}
	if cfg.Listen == "" {
		return errors.New("cluster: say where nodes connect to this hub (Listen, Config.Serve): one among several is not for its own process only")
	}
	if c.Server == "" {
		return errors.New("cluster: a server without a name of its own")
	}

	opts.ServerName = c.Server
	opts.NoSystemAccount = false
	opts.ConnectErrorReports, opts.ReconnectErrorReports = routeReports, routeReports
	opts.Cluster = server.ClusterOpts{Name: cmp.Or(c.Name, "distgear"), Host: host, Port: port}
	if port == 0 {
		opts.Cluster.Port = server.RANDOM_PORT
	}

	var user *url.Userinfo
	if cfg.Token != "" {
		opts.Cluster.Username, opts.Cluster.Password = "distgear", cfg.Token
		user = url.UserPassword("distgear", cfg.Token)
	}

	if cfg.scout {
		opts.Cluster.NoAdvertise = true
	} else if opts.ClientAdvertise = advertisedHost(cfg); opts.ClientAdvertise == "" {
		opts.Cluster.NoAdvertise = opts.Host == "0.0.0.0" || opts.Host == "::" // the addresses that the server would detect may be unreachable
	}
	for _, r := range c.Routes {
		opts.Routes = append(opts.Routes, &url.URL{Scheme: "nats-route", Host: r, User: user})
	}

	shortenElectionTimers()
	return nil
}

// advertisedHost returns the host under which this server is advertised to the cluster's clients, as
// the user wrote it: the host of Cluster.Listen, or else that of the route to this server. It
// returns "" if neither has one, or if Listen names a host, which the server advertises by itself.
func advertisedHost(cfg *ServerConfig) string {
	if host, _, err := splitAddr(cfg.Listen); err != nil || !isUnspecified(host) {
		return ""
	}
	own, port, err := splitAddr(cfg.Cluster.Listen)
	if err != nil || !isUnspecified(own) {
		return own
	}

	// Find the route that leads to this machine: the other servers know this one by its host.
	localAddrs, err := net.InterfaceAddrs()
	if err != nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	for _, r := range cfg.Cluster.Routes {
		host, p, err := splitAddr(r)
		if err != nil || p != port || isUnspecified(host) {
			continue
		}
		if host == cfg.Cluster.Server {
			return host
		}
		ips, _ := net.DefaultResolver.LookupIPAddr(ctx, host) // a host that is not up yet may not resolve
		for _, ip := range ips {
			if slices.ContainsFunc(localAddrs, func(a net.Addr) bool { n, ok := a.(*net.IPNet); return ok && n.IP.Equal(ip.IP) }) {
				return host
			}
		}
	}
	return ""
}

func isUnspecified(host string) bool {
	ip := net.ParseIP(host)
	return ip != nil && ip.IsUnspecified()
}

// releaseStore unlocks the store directory and removes a temporary one. The server must not be running.
func (s *Server) releaseStore() {
	if s.lock != nil {
		UnlockDir(s.lock)
	}
	if s.tempDir != "" {
		_ = os.RemoveAll(s.tempDir) // at worst it stays in the system's temporary folder
	}
}

// StoreFailed reports whether a write to the store has failed, for example on a full disk. NATS does
// not try again even when space is freed: see Revive.
func (s *Server) StoreFailed() bool { return s.logger.storeFailed.Load() }

// Suspicions returns a channel that receives when NATS has logged that a file of its store may be damaged.
func (s *Server) Suspicions() <-chan struct{} { return s.logger.suspicions }

// smallStoreLimit is the store limit, in bytes, up to which the disk counts as nearly full.
const smallStoreLimit = 1 << 30

// StoreOutgrown reports whether the disk has much more space than the store's limit allows it to use.
// NATS computes that limit from the free space only when it opens the store: see Revive.
func (s *Server) StoreOutgrown() bool {
	if s.storeConfig == nil || s.fixedLimit || s.tier < File {
		return false
	}
	current := s.nats.JetStreamConfig()
	if current == nil || !s.logger.limitReached.Load() && current.MaxStore > smallStoreLimit {
		return false
	}

	free, ok := FreeBytes(s.storeConfig.StoreDir)
	if !ok {
		return s.logger.limitReached.Load()
	}
	stats, err := s.nats.Jsz(nil)
	if err != nil {
		return false // the store is not open
	}
	left := max(current.MaxStore-int64(stats.Store), 0)
	return free/4*3 > 2*left+smallStoreLimit/1024
}

// workerStartTime is the least time between two openings of the store. Each opening starts workers
// in NATS, which begin by reading fields that the next opening writes without a lock. NATS offers
// no way to wait until they have begun.
const workerStartTime = 250 * time.Millisecond

// Revive reopens the store as a restart would, even if NATS has closed it by itself. Connections
// stay open. Meanwhile, operations on logs fail with ErrUnavailable, or the other servers of the
// cluster serve them.
func (s *Server) Revive() error {
	if s.storeConfig == nil {
		return errors.New("embedded NATS server: it keeps no logs")
	}

	s.reopening.Lock()
	defer s.reopening.Unlock()
	if s.suspended {
		return nil
	}

	if err := s.closeStore(); err != nil {
		return err
	}
	return s.openStore()
}

// Suspend closes the store until Resume, so that the server neither votes nor answers for its logs.
// It still passes messages on.
func (s *Server) Suspend() error {
	s.reopening.Lock()
	defer s.reopening.Unlock()
	s.suspended = true
	return s.closeStore()
}

// Resume opens the store after Suspend. After an error, StoreFailed reports true.
func (s *Server) Resume() error {
	s.reopening.Lock()
	defer s.reopening.Unlock()
	s.suspended = false
	return s.openStore()
}

// closeStore is called with reopening held.
func (s *Server) closeStore() error {
	time.Sleep(time.Until(s.openedAt.Add(workerStartTime)))

	removeDispatcher(s.nats)
	if err := s.nats.ShutdownJetStream(); err != nil {
		return fmt.Errorf("embedded NATS server: closing the store: %w", err)
	}
	syncWithDispatcher(s.nats)
	endWorkers(s.nats)
	return nil
}

// openStore is called with reopening held.
func (s *Server) openStore() error {
	defer func() { s.openedAt = time.Now() }()

	s.logger.storeFailed.Store(false)
	s.logger.limitReached.Store(false)

	cfg := *s.storeConfig                     // a copy, because it is modified
	cfg.StoreDir = filepath.Dir(cfg.StoreDir) // the server appends its subfolder again
	if !s.fixedLimit {
		cfg.MaxStore = 0 // computed from the space that is free now
	}
	if err := s.nats.EnableJetStream(&cfg); err != nil {
		s.logger.storeFailed.Store(true)
		return fmt.Errorf("embedded NATS server: opening the store again: %w", err)
	}
	if s.marker != nil {
		s.marker.reopened()
	}
	return nil
}

// Tier returns where the server keeps its logs.
func (s *Server) Tier() Tier { return s.tier }

// Leads reports whether this server leads the replicas of a log. During Revive it does not.
func (s *Server) Leads(log string) bool {
	if !s.reopening.TryRLock() {
		return false
	}
	defer s.reopening.RUnlock()
	return s.nats.JetStreamIsStreamLeader(server.DEFAULT_GLOBAL_ACCOUNT, log)
}

// Full reports whether this server's copies of a log, of its objects and of the list of logs hold everything that
// was acknowledged when it last heard from their leaders. A server that restarted empty cannot help to
// elect a leader until then. Without a cluster, Full is true. During Revive it is false.
func (s *Server) Full(log string) bool {
	if !s.reopening.TryRLock() {
		return false
	}
	defer s.reopening.RUnlock()

	// To NATS, a replica without a leader is current. Yet it cannot know whether its last entries were acknowledged.
	if s.marker != nil && s.marker.lacksLeader() {
		return false
	}

	const account = server.DEFAULT_GLOBAL_ACCOUNT
	if values := ObjectStream(log); s.nats.JetStreamIsStreamAssigned(account, values) && !s.nats.JetStreamIsStreamCurrent(account, values) {
		return false
	}
	return s.nats.JetStreamIsCurrent() && s.nats.JetStreamIsStreamCurrent(account, log)
}
