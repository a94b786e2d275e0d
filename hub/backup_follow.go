package hub

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/hub/continuous"
	"github.com/distgear/distgear/internal/net/address"
)

// A BackupStore holds the files of a continuous backup. Their names are relative paths with slashes. Its methods are
// called concurrently, and each must see the effects of all calls that have returned. They should fail rather than wait
// for long.
type BackupStore interface {
	// Put creates or replaces a file durably. A reader gets all of the old content, or all of the new.
	Put(ctx context.Context, name string, data []byte) error

	// Get returns the content of a file, or an error that is [io/fs.ErrNotExist].
	Get(ctx context.Context, name string) ([]byte, error)

	// Delete removes a file, if it exists.
	Delete(ctx context.Context, name string) error

	// List yields the whole names of all files below dir, in any order. dir is empty, or ends with a slash.
	List(ctx context.Context, dir string) iter.Seq2[string, error]
}

// FollowConfig configures [FollowBackup].
type FollowConfig struct {
	BackupConfig

	// Store receives the backup, and FollowBackup's dest only names it. Nil means the directory dest.
	Store BackupStore

	// Retain is how far back a restore is possible. Zero: 7 days.
	Retain time.Duration

	// Interval is the time between two segments, and about how much a disaster loses. Zero: 500 ms. At most 30 s.
	Interval time.Duration

	// Stored, if not nil, is called whenever the backup has advanced. It has all that was acknowledged before through,
	// by the hub's clock. The backup waits for the call.
	Stored func(through time.Time)
}

const (
	defaultBackupRetain   = 7 * 24 * time.Hour
	defaultBackupInterval = 500 * time.Millisecond
	maxBackupInterval     = lateBackup / 2
)

// FollowBackup keeps a continuous backup of a running cluster in dest, until ctx ends, and then returns nil. [Restore]
// can restore any moment of it. dest must be empty, or have an earlier backup of the same ledger, which is continued.
//
// It returns an error if the hubs or dest cannot be used at the beginning, or if the hubs begin another ledger. It
// outlasts all other failures, and logs them. The hubs never wait for it. Of several calls with one destination, one
// writes, and the others stand by.
func FollowBackup(ctx context.Context, dest string, cfg FollowConfig) error {
	if err := followBackup(ctx, dest, cfg); err != nil {
		return fmt.Errorf("backup to %q: %w", address.Redact(dest), err)
	}
	return nil
}

func followBackup(ctx context.Context, dest string, cfg FollowConfig) (err error) {
	switch {
	case dest == "":
		return errors.New("name a destination")
	case cfg.Retain < 0:
		return fmt.Errorf("the retention %v is negative", cfg.Retain)
	case cfg.Interval < 0 || cfg.Interval > maxBackupInterval:
		return fmt.Errorf("the interval %v is not between 0 and %v", cfg.Interval, maxBackupInterval)
	}
	if cfg.Store == nil {
		if err := checkLocal(dest); err != nil {
			return err
		}
		if dest, err = filepath.Abs(dest); err != nil {
			return err
		}
		cfg.Store = continuous.Dir(dest)
	}
	if cfg.Stored == nil {
		cfg.Stored = func(time.Time) {}
	}

	conn, err := cfg.dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	feed, err := backupfeed.NewClient(conn, Prefix(cfg.Cluster))
	if err != nil {
		return err
	}
	defer feed.Close()

	err = continuous.Follow(ctx, continuous.Config{
		Store: cfg.Store, Name: dest, Feed: feed, Cluster: cfg.Cluster, Logger: cmp.Or(cfg.Logger, slog.Default()),
		Interval: cmp.Or(cfg.Interval, defaultBackupInterval), Retain: cmp.Or(cfg.Retain, defaultBackupRetain),
		ValueLife: sweepAge - time.Minute, Stored: cfg.Stored, // the minute allows for the clocks of three hubs
	})
	if errors.Is(err, backupfeed.ErrNoAnswer) {
		return fmt.Errorf("no hub of the cluster %q responds at %s: check the cluster's name, that two of three hubs run, and that they do not run an earlier release", cfg.Cluster, address.Redact(cfg.URLs))
	}

	flushCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = conn.Flush(flushCtx) // without the last report, a successor waits a little longer
	return err
}
