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
	"runtime"
	"time"

	"github.com/distgear/distgear/internal/address"
	"github.com/distgear/distgear/internal/broker"
	"github.com/distgear/distgear/internal/ledger"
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
	TLS         string       // folder of certificates, as a node has it; zero: none
}

// Backup copies everything that a running cluster stores into dir, which must not exist. To
// restore it, start a single hub of the same cluster name with a copy of dir as its Dir.
//
// The copy is the state at one moment during the call. Backup only reads from the hubs, which
// keep serving, and may run on another machine. If it returns nil, the copy is on disk.
// An incomplete copy never has the name dir.
func Backup(ctx context.Context, dir string, cfg BackupConfig) error {
	if err := backup(ctx, filepath.Clean(dir), cfg); err != nil {
		return fmt.Errorf("backup to %q: %w", dir, err)
	}
	return nil
}

func backup(ctx context.Context, dir string, cfg BackupConfig) (err error) {
	cfg.Cluster = cmp.Or(cfg.Cluster, "default")
	token, err := address.Token(cfg.Token)
	if err := errors.Join(CheckCluster(cfg.Cluster), err); err != nil {
		return err
	}
	if _, err := os.Lstat(dir); err == nil {
		return fmt.Errorf("%w: name a new directory", fs.ErrExist)
	}

	dialCtx, cancel := context.WithTimeout(ctx, backupDialTimeout)
	defer cancel()
	source, err := broker.Dial(dialCtx, broker.ConnConfig{
		URLs: cfg.URLs, Token: token, Credentials: cfg.Credentials, TLS: cfg.TLS, Name: "distgear backup", Logger: cfg.Logger,
	})
	if err != nil {
		return err
	}
	defer source.Close()

	parent := filepath.Dir(dir)
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return err
	}
	partial, err := os.MkdirTemp(parent, filepath.Base(dir)+".partial-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(partial)) }()

	if err := copyLedger(ctx, source, partial, cfg); err != nil {
		return err
	}

	err = filepath.WalkDir(partial, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return syncPath(path, entry.IsDir())
	})
	if err != nil {
		return err
	}
	if err := os.Rename(partial, dir); err != nil {
		return err
	}
	return syncPath(parent, true)
}

// copyLedger starts a private NATS server on dir, and copies the ledger's log and the large values
// to it.
func copyLedger(ctx context.Context, source *broker.Conn, dir string, cfg BackupConfig) error {
	server, err := broker.StartServer(broker.ServerConfig{Tier: broker.File, Dir: dir, Logger: cfg.Logger})
	if err != nil {
		return err
	}
	defer server.Close()

	target, err := broker.Dial(ctx, broker.ConnConfig{Server: server, Logger: cfg.Logger})
	if err != nil {
		return err
	}
	defer target.Close()

	copier, err := broker.NewCopier(ctx, source, target, broker.LogConfig{
		Name: ledger.LogName(cfg.Cluster), Subject: Prefix(cfg.Cluster) + logSubject,
	})
	if errors.Is(err, broker.ErrGone) {
		return fmt.Errorf("%s has no cluster %q: give the name that the hub was started with", address.Redact(cfg.URLs), cfg.Cluster)
	}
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

// syncPath commits a file or a directory to disk.
func syncPath(path string, isDir bool) error {
	mode := os.O_RDWR
	if isDir {
		if runtime.GOOS == "windows" { // it cannot sync directories
			return nil
		}
		mode = os.O_RDONLY
	}

	f, err := os.OpenFile(path, mode, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
