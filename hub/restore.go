package hub

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/distgear/distgear/internal/hub/continuous"
	"github.com/distgear/distgear/internal/hub/hubdir"
	"github.com/distgear/distgear/internal/net/broker"
)

// BackupInfo describes a backup, or the directory of a single hub that has stopped.
type BackupInfo struct {
	Cluster    string    `json:"cluster"`
	Made       time.Time `json:"made,omitzero"` // by the clock of the machine that made the backup; zero: not known
	LastRecord uint64    `json:"last_record"`   // number of the log's last record

	// Complete reports whether a list of its files shows that none is missing or cut. Backups of
	// releases without such lists, and the directories of killed hubs, have only been read through:
	// if their end is missing, they look like an earlier moment.
	Complete bool `json:"complete"`

	// Moment is set for a continuous backup. Made is then the moment that is restored, by the hub's clock.
	Moment *MomentInfo `json:"moment,omitempty"`
}

// RestoreConfig says what [Restore] makes of a backup.
type RestoreConfig struct {
	Hubs    []string     // the names of three hubs; empty: a single hub
	Cluster string       // zero: the one that the backup has
	Logger  *slog.Logger // nil means slog.Default()

	// OneOfThree accepts the directory of a hub of three as the source. It is for a cluster whose other
	// hubs are gone: that directory may lack their last changes.
	OneOfThree bool

	// At most one of these selects a moment of a continuous backup. Without them, its last moment is restored.
	At     time.Time // by the hub's clock
	Before uint64    // the number of the first record to leave out

	// History is needed only if two clusters have written to one backup at that moment, or if the latest history cannot
	// restore anything yet. The error then lists the choices.
	History string

	// Store has the continuous backup, and Restore's from only names it in errors. Nil means the directory from.
	Store BackupStore
}

// VerifyBackup returns an error if the backup in dir is incomplete or damaged, or if its records cannot be
// applied. It does not change the backup. It needs the memory of a hub, and disk space for a copy in [os.TempDir].
func VerifyBackup(ctx context.Context, dir string) (BackupInfo, error) {
	return VerifyRestore(ctx, dir, RestoreConfig{})
}

// VerifyRestore is [VerifyBackup] for the moment and the store that cfg names. Of a continuous backup it also reads
// the files of all other moments.
func VerifyRestore(ctx context.Context, from string, cfg RestoreConfig) (BackupInfo, error) {
	info, err := verifyRestore(ctx, from, cfg)
	if err != nil {
		return BackupInfo{}, fmt.Errorf("backup %q: %w", from, err)
	}
	return info, nil
}

func verifyRestore(ctx context.Context, from string, cfg RestoreConfig) (_ BackupInfo, err error) {
	source, err := openRestoreSource(ctx, from, &cfg)
	if err != nil {
		return BackupInfo{}, err
	}
	defer source.close()

	temp, err := os.MkdirTemp("", "distgear-verify-")
	if err != nil {
		return BackupInfo{}, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()

	store, info, err := source.copyTo(ctx, temp, slog.New(slog.DiscardHandler))
	if err != nil {
		return BackupInfo{}, err
	}
	defer store.close()
	return info, source.verify(ctx, store, temp)
}

// A restoreSource is a whole backup, a hub's directory, or one moment of a continuous backup.
type restoreSource interface {
	// copyTo fills a store in the empty directory dir, and reads it through.
	copyTo(ctx context.Context, dir string, logger *slog.Logger) (*privateStore, BackupInfo, error)

	// verify makes the checks that a restore can do without. store and dir are those of copyTo.
	verify(ctx context.Context, store *privateStore, dir string) error

	close()
}

// openRestoreSource opens a source, and sets cfg.Cluster to its cluster.
func openRestoreSource(ctx context.Context, from string, cfg *RestoreConfig) (restoreSource, error) {
	if cfg.Store != nil {
		return openMoment(ctx, cfg.Store, cfg)
	}
	if err := checkLocal(from); err != nil {
		return nil, err
	}
	if dir := continuous.Dir(from); dir.IsContinuous() {
		return openMoment(ctx, dir, cfg)
	}

	dir, err := hubdir.OpenSource(from, cfg.Cluster, cfg.OneOfThree)
	if err != nil {
		return nil, err
	}
	if !cfg.At.IsZero() || cfg.Before != 0 || cfg.History != "" {
		dir.Close()
		return nil, errors.New("it has only one moment: --at, --before and --history need a continuous backup (distgear backup --follow)")
	}
	cfg.Cluster = dir.Source().Cluster
	return wholeSource{dir}, nil
}

// wholeSource is the restoreSource of a whole backup, or of a hub's directory.
type wholeSource struct{ dir *hubdir.Dir }

func (s wholeSource) copyTo(ctx context.Context, dir string, logger *slog.Logger) (*privateStore, BackupInfo, error) {
	store, end, err := openCopy(ctx, s.dir, dir, logger)
	return store, backupInfo(s.dir.Source(), end), err
}

func (s wholeSource) verify(ctx context.Context, store *privateStore, dir string) error {
	return store.replay(ctx, s.dir.Source().Cluster, dir, nil)
}

func (s wholeSource) close() { s.dir.Close() }

func backupInfo(s hubdir.Source, end hubdir.End) BackupInfo {
	return BackupInfo{Cluster: s.Cluster, Made: s.Backup, LastRecord: end.Record, Complete: s.Listed}
}

// Restore verifies a backup, and makes the directories of a new cluster from it. from may also be the
// directory of a single hub that has stopped: that is how one hub becomes three. It is not changed.
//
// A cluster that is restored from a continuous backup has its durable executors and events paused, with the reason
// [RestoredReason]. Restore applies the records for that, so it needs the memory of a hub.
//
// dir must not exist. It becomes the Dir of a single hub or, with cfg.Hubs, holds a directory for each
// hub, which has the hub's name. The hubs may run anywhere, but must have those names. Restore needs
// disk space for one more copy than there are hubs. If it returns nil, the result has been read through
// and is on disk. An incomplete result never has the name dir.
func Restore(ctx context.Context, from, dir string, cfg RestoreConfig) (BackupInfo, error) {
	info, err := restore(ctx, from, dir, cfg)
	if err != nil {
		return BackupInfo{}, fmt.Errorf("restore of %q to %q: %w", from, dir, err)
	}
	return info, nil
}

func restore(ctx context.Context, from, dir string, cfg RestoreConfig) (info BackupInfo, err error) {
	if err := checkLocal(dir); err != nil {
		return info, err
	}
	dir = filepath.Clean(dir)

	if cfg.Hubs, err = checkHubNames(cfg.Hubs); err != nil {
		return info, err
	}
	if err := checkNew(dir); err != nil {
		return info, err
	}
	source, err := openRestoreSource(ctx, from, &cfg)
	if err != nil {
		return info, err
	}
	defer source.close()

	err = createWhole(dir, func(partial string) error {
		// A server changes the store that it opens, so it gets a copy.
		temp, err := os.MkdirTemp(filepath.Dir(partial), filepath.Base(partial)+"-source-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(temp) }() // its name says what it was

		var store *privateStore
		if store, info, err = source.copyTo(ctx, temp, cfg.Logger); err != nil {
			return err
		}
		defer store.close()

		origin := hubdir.Origin{Versions: hubdir.VersionsOfBackup(info.Made)}
		if whole, ok := source.(wholeSource); ok {
			origin.Versions = whole.dir.Versions()
		}
		if len(cfg.Hubs) == 0 {
			return writeSingle(ctx, store.conn.Source(logConfig(cfg.Cluster)), partial, cfg.Cluster, origin, cfg.Logger)
		}
		return writeThree(ctx, store, partial, origin, cfg)
	})
	return info, err
}

// checkHubNames returns the names without the blanks around them.
func checkHubNames(given []string) (names []string, err error) {
	if n := len(given); n != 0 && n != 3 {
		return nil, fmt.Errorf("the hubs %q are not three: name three, or none for a single hub", given)
	}

	unfit := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) || r == '/' || r == '\\' }
	for _, name := range given {
		name = strings.TrimSpace(name)
		switch {
		case name == "." || !filepath.IsLocal(name) || strings.ContainsFunc(name, unfit):
			return nil, fmt.Errorf("%q cannot be the name of a hub and of its directory", name)
		case strings.Contains(name, ":"):
			return nil, fmt.Errorf("%q looks like an address: give the names that the hubs are started with (--name)", name)
		case slices.ContainsFunc(names, func(other string) bool { return strings.EqualFold(other, name) }):
			return nil, fmt.Errorf("two hubs have the name %q", name)
		}
		names = append(names, name)
	}
	return names, nil
}

// openCopy copies a source into dir, opens it there, and reads it through.
func openCopy(ctx context.Context, source *hubdir.Dir, dir string, logger *slog.Logger) (*privateStore, hubdir.End, error) {
	if err := source.CopyStore(dir); err != nil {
		return nil, hubdir.End{}, err
	}
	store, err := openPrivateStore(ctx, broker.ServerConfig{Dir: dir, Logger: logger})
	if err != nil {
		return nil, hubdir.End{}, err
	}

	var end hubdir.End
	if err = store.openStreams(ctx, source.Source()); err == nil {
		end, err = store.check(ctx, source.Source().Cluster)
	}
	if err == nil {
		err = source.CheckEnd(end)
	}
	if err != nil {
		store.close()
		return nil, hubdir.End{}, err
	}
	return store, end, nil
}

// openStreams opens the log and the large values. A server without a cluster skips the streams of a
// hub of three when it starts, and takes their files over when they are created with one replica.
func (s *privateStore) openStreams(ctx context.Context, source hubdir.Source) error {
	log := logConfig(source.Cluster)
	if _, err := broker.OpenLog(ctx, s.conn, log); err != nil || !source.HasValues {
		return err
	}
	return s.conn.Objects(log.Name).Create(ctx)
}

// writeThree fills a folder of dir for each hub. It runs the three servers on loopback, and lets them
// replicate the copy. Raft knows servers by their names only, so they go on at any address.
func writeThree(ctx context.Context, source *privateStore, dir string, origin hubdir.Origin, cfg RestoreConfig) error {
	if err := replicate(ctx, source, dir, cfg); err != nil {
		return err
	}

	for _, name := range cfg.Hubs {
		owner := hubdir.Owner{Cluster: cfg.Cluster, Hubs: len(cfg.Hubs), Hub: name}
		if err := hubdir.SealCopy(filepath.Join(dir, name), owner, hubdir.End{}, origin); err != nil {
			return err
		}
	}
	return nil
}

const (
	replicateTries = 10 // how often the copying of records may be interrupted by an election
	portTries      = 5  // how often another socket may take a port before its server listens on it
)

func replicate(ctx context.Context, source *privateStore, dir string, cfg RestoreConfig) error {
	stores, err := openReplicas(ctx, dir, cfg)
	for try := 1; err != nil && strings.Contains(err.Error(), "address already in use") && try < portTries; try++ {
		stores, err = openReplicas(ctx, dir, cfg)
	}
	if err != nil {
		return err
	}
	defer closeStores(stores)

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	stop := watchStores(stores, fail)
	defer stop()

	log := logConfig(cfg.Cluster)
	log.Replicas = len(stores)
	copier, err := broker.NewCopier(ctx, source.conn, stores[0].conn, log)
	if err != nil {
		return err
	}
	for try := 1; ; try++ {
		if err = copier.CopyRecords(ctx); err == nil {
			break
		}
		if try == replicateTries || copier.Resume(ctx) != nil {
			return errors.Join(context.Cause(ctx), err)
		}
	}
	if err := copier.CopyObjects(ctx); err != nil {
		return err
	}

	// Any replica may answer a read. One that still lacks the last parts of a value would make it look damaged.
	if err := awaitReplicas(ctx, source, stores, log.Name); err != nil {
		return err
	}
	return stores[0].conn.Objects(log.Name).Check(ctx)
}

// openReplicas starts a cluster of empty stores, one in dir for each hub. If it fails, it leaves none.
func openReplicas(ctx context.Context, dir string, cfg RestoreConfig) (stores []*privateStore, err error) {
	routes, err := freeLoopbackAddrs(ctx, len(cfg.Hubs))
	if err != nil {
		return nil, err
	}

	token := rand.Text() // keeps other users of this machine out
	for i, name := range cfg.Hubs {
		store, err := openPrivateStore(ctx, broker.ServerConfig{
			Listen: "127.0.0.1:0", Token: token, Dir: filepath.Join(dir, name),
			Cluster: &broker.Cluster{Name: cfg.Cluster, Server: name, Listen: routes[i], Routes: routes},
			Logger:  slog.New(slog.DiscardHandler), // they warn of each other while they start and stop
		})
		if err != nil {
			closeStores(stores)
			for _, name := range cfg.Hubs {
				err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
			}
			return nil, err
		}
		stores = append(stores, store)
	}
	return stores, nil
}

func closeStores(stores []*privateStore) {
	for _, s := range stores {
		s.close()
	}
}

// watchStores calls fail if one of the stores cannot be written, until stop is called. Its server
// would otherwise be waited for.
func watchStores(stores []*privateStore, fail func(error)) (stop func()) {
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		t := time.NewTicker(100 * time.Millisecond)
		defer t.Stop()
		for {
			select {
			case <-t.C:
			case <-quit:
				return
			}
			if slices.ContainsFunc(stores, func(s *privateStore) bool { return s.server.StoreFailed() }) {
				fail(errors.New("a copy cannot be written: is the disk full?"))
			}
		}
	}()
	return func() { close(quit); <-done }
}

// awaitReplicas waits until each store has all records and large values, and compares its records
// with the source's. An acknowledgement says only that two of the three have a record.
func awaitReplicas(ctx context.Context, source *privateStore, stores []*privateStore, log string) error {
	first, last, _ := source.server.OwnBounds(log)
	lags := func(s *privateStore) bool {
		end := storeEnd(s.server, log)
		return end != storeEnd(stores[0].server, log) || end.Record != last || !s.server.Full(log) ||
			end.Values > 0 && !s.server.Full(broker.ObjectStream(log))
	}
	for slices.ContainsFunc(stores, lags) {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("waiting for all three copies: %w", context.Cause(ctx))
		}
	}
	if last == 0 {
		return nil
	}

	want, _, ok := source.server.OwnChecksum(log, first, last)
	for _, s := range stores {
		if got, _, whole := s.server.OwnChecksum(log, first, last); !ok || !whole || got != want {
			return errors.New("a copy of the log differs from the backup")
		}
	}
	return nil
}

// freeLoopbackAddrs returns addresses that were free a moment ago. If another process takes one
// meanwhile, a server does not start.
func freeLoopbackAddrs(ctx context.Context, n int) (addrs []string, err error) {
	var listeners []net.Listener
	defer func() {
		for _, l := range listeners {
			l.Close()
		}
	}()

	for range n {
		l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		listeners, addrs = append(listeners, l), append(addrs, l.Addr().String())
	}
	return addrs, nil
}
