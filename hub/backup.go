package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/hub/hubdir"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/net/address"
	"github.com/distgear/distgear/internal/net/broker"
)

// backupDialTimeout is how long Backup waits for a hub to answer.
const backupDialTimeout = 5 * time.Second

// BackupConfig says which cluster [Backup] copies.
type BackupConfig struct {
	URLs        string       // of the hubs, comma separated, as nodes are given them; required
	Cluster     string       // zero: "default"
	Token       string       // zero: none
	Credentials string       // as in Config; zero: none
	Logger      *slog.Logger // nil means slog.Default()
	TLS         string       // directory of certificates, as for a node; zero: none
}

// Backup copies everything that a running cluster stores into dir, a local path that must not exist. [Restore]
// makes the directories of one hub or of three from it. A single hub of the same cluster name also
// starts on a copy of dir.
//
// The copy is the state at one moment during the call. Backup only reads from the hubs, which
// keep serving, and may run on another machine. If it returns nil, the copy has been read through,
// has checksums for [VerifyBackup], and is on disk. An incomplete copy never has the name dir.
func Backup(ctx context.Context, dir string, cfg BackupConfig) error {
	if err := checkLocal(dir); err != nil {
		return err
	}
	if err := backup(ctx, filepath.Clean(dir), cfg); err != nil {
		return fmt.Errorf("backup to %q: %w", dir, err)
	}
	return nil
}

// remotePath matches what other tools take for a stream or a remote place: "-", a URL, and host:/path.
// A single letter before the colon is a drive of Windows.
var remotePath = regexp.MustCompile(`^(-$|[[:alpha:]][\w+.@-]+:/)`)

// checkLocal refuses a path that would become a local directory, although the user means another place.
func checkLocal(path string) error {
	if remotePath.MatchString(strings.TrimSpace(path)) {
		return fmt.Errorf("%q is not a local directory: only a continuous backup (--follow) can be elsewhere, at s3://BUCKET/PATH; copy a whole backup with another tool; for a directory of that name, put ./ before it", address.Redact(path))
	}
	return nil
}

func backup(ctx context.Context, dir string, cfg BackupConfig) error {
	if err := checkNew(dir); err != nil {
		return err
	}
	conn, err := cfg.dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()

	// Hubs of all releases serve the first source, but only to a client with the right hub.
	var source broker.CopySource = conn.Source(logConfig(cfg.Cluster))
	if conn.Confined() {
		feed, err := backupfeed.NewClient(conn, Prefix(cfg.Cluster))
		if err != nil {
			return err
		}
		defer feed.Close()
		source = feed
	}

	err = createWhole(dir, func(partial string) error {
		return writeSingle(ctx, source, partial, cfg.Cluster, hubdir.Origin{Backup: time.Now().UTC()}, cfg.Logger)
	})
	if errors.Is(err, broker.ErrGone) {
		return fmt.Errorf("%s has no cluster %q: give the name that the hub was started with", address.Redact(cfg.URLs), cfg.Cluster)
	}
	return err
}

// dial sets the default of Cluster, and connects to the hubs.
func (cfg *BackupConfig) dial(ctx context.Context) (*broker.Conn, error) {
	cfg.Cluster = cmp.Or(cfg.Cluster, "default")
	token, err := address.Token(cfg.Token)
	if err := errors.Join(CheckCluster(cfg.Cluster), err); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, backupDialTimeout)
	defer cancel()
	return broker.Dial(ctx, broker.ConnConfig{
		URLs: cfg.URLs, Token: token, Credentials: cfg.Credentials, TLS: cfg.TLS, Name: "distgear backup", Logger: cfg.Logger,
		Claim: backupfeed.Claim, Right: "backup",
	})
}

func checkNew(dir string) error {
	if _, err := os.Lstat(dir); err == nil {
		return fmt.Errorf("%w: name a new directory", fs.ErrExist)
	}
	return nil
}

// createWhole lets fill write a directory under another name, commits it to disk, and renames it to dir.
func createWhole(dir string, fill func(partial string) error) (err error) {
	parent := filepath.Dir(dir)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	partial, err := os.MkdirTemp(parent, filepath.Base(dir)+".partial-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(partial)) }()

	if err := fill(partial); err != nil {
		return err
	}

	err = filepath.WalkDir(partial, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return hubdir.Sync(path)
	})
	if err != nil {
		return err
	}
	if err := os.Rename(partial, dir); err != nil {
		return err
	}
	return hubdir.Sync(parent)
}

// writeSingle makes dir the directory of a single hub, with what source has of a cluster.
func writeSingle(ctx context.Context, source broker.CopySource, dir, cluster string, origin hubdir.Origin, logger *slog.Logger) error {
	cfg := broker.ServerConfig{Dir: dir, Logger: logger}
	store, err := openPrivateStore(ctx, cfg)
	if err != nil {
		return err
	}
	err = copyLedger(ctx, source, store.conn, cluster)
	written := storeEnd(store.server, logConfig(cluster).Name)
	store.close()
	if err != nil {
		return err
	}

	// Another server reads the copy, from the files and not from the first one's memory.
	if store, err = openPrivateStore(ctx, cfg); err != nil {
		return err
	}
	end, err := store.check(ctx, cluster)
	store.close()
	if err == nil && end != written {
		err = fmt.Errorf("%w: %+v was written, and %+v is read", hubdir.ErrIncomplete, written, end)
	}
	if err != nil {
		return fmt.Errorf("the copy: %w", err)
	}
	return hubdir.SealCopy(dir, hubdir.Owner{Cluster: cluster, Hubs: 1}, end, origin)
}

// copyLedger copies the ledger's log and the large values. The stores of durable programs and the
// snapshots are in the log.
func copyLedger(ctx context.Context, source broker.CopySource, target *broker.Conn, cluster string) error {
	log := logConfig(cluster)
	log.Description = hubdir.Recorded
	copier, err := broker.NewCopierFrom(ctx, source, target, log)
	if err != nil {
		return err
	}

	// The copy needs every large value that the copied log refers to, although the hub may delete
	// some soon after. Values that exist now are copied before the log. Younger ones are copied
	// after it, and are safe for sweepAge. If that took too long, another, shorter pass follows.
	for {
		began := time.Now()
		for _, step := range []func(context.Context) error{copier.CopyObjects, copier.CopyRecords, copier.CopyObjects} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		if time.Since(began) < sweepAge/2 {
			return nil
		}
	}
}

// privateStore is a NATS server on a directory that no hub uses, and a connection to it.
type privateStore struct {
	server *broker.Server
	conn   *broker.Conn
}

func openPrivateStore(ctx context.Context, cfg broker.ServerConfig) (*privateStore, error) {
	cfg.Tier, cfg.CallerSyncs = broker.File, true // see createWhole
	server, err := broker.StartServer(cfg)
	if err != nil {
		return nil, err
	}

	conn, err := broker.Dial(ctx, broker.ConnConfig{Server: server, Logger: cfg.Logger})
	if err != nil {
		server.Close()
		return nil, err
	}
	return &privateStore{server, conn}, nil
}

func (s *privateStore) close() {
	s.conn.Close()
	s.server.Close()
}

// check reads a cluster's log and large values through, and returns where they end.
func (s *privateStore) check(ctx context.Context, cluster string) (hubdir.End, error) {
	log := logConfig(cluster)
	end := storeEnd(s.server, log.Name)
	last, err := replica.Check(ctx, s.conn, log)
	if err == nil && last != end.Record {
		err = fmt.Errorf("the log can be read up to record %d of %d", last, end.Record)
	}
	if err == nil {
		err = s.server.ReadOwn(broker.ObjectStream(log.Name))
	}
	if err == nil {
		err = s.conn.Objects(log.Name).Check(ctx)
	}

	if err != nil && ctx.Err() == nil {
		err = fmt.Errorf("%w: %w", hubdir.ErrIncomplete, err)
	}
	return end, err
}
