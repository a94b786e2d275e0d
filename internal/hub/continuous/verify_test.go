package continuous_test

import (
	"fmt"
	"iter"
	"path/filepath"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/hub/backupfeed"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

// buggyState writes snapshots that no hub can load.
type buggyState struct{}

func (buggyState) Apply(int64, []byte)            {}
func (buggyState) Cut() replica.Release           { return nil }
func (buggyState) Due() int64                     { return 0 }
func (buggyState) Restore(iter.Seq[[]byte]) error { return nil }
func (buggyState) Lead(uint64, int64)             {}
func (buggyState) Follow()                        {}

func (buggyState) Snapshot() (next func(int) ([]byte, bool), stop func()) {
	return func(int) ([]byte, bool) { return []byte("\x04 no snapshot"), true }, func() {}
}

// All checksums of these backups are right, so only applying the records shows that they are useless.
func TestVerify_AppliesTheRecords(t *testing.T) {
	t.Parallel()
	server, err := broker.StartServer(broker.ServerConfig{Listen: "127.0.0.1:0", Tier: broker.File, Dir: t.TempDir(), Logger: quiet()})
	must.OK(t, err)
	t.Cleanup(server.Close)
	conn, err := broker.Dial(within(t), broker.ConnConfig{Server: server, Logger: quiet()})
	must.OK(t, err)
	t.Cleanup(conn.Close)

	log := broker.LogConfig{Name: ledger.LogName("default"), Subject: hub.Prefix("default") + ".log"}
	l, err := replica.Open(within(t), replica.Config{Conn: conn, Name: log.Name, Subject: log.Subject, State: buggyState{}, Eager: true, Logger: quiet()})
	must.OK(t, err)
	t.Cleanup(l.Close)
	served := make(chan error)
	go func() { served <- new(backupfeed.Server).Serve(t.Context(), conn, hub.Prefix("default"), l, log) }()
	t.Cleanup(func() { must.OK(t, <-served) })
	testkit.Eventually(t, "the log is purged", func() bool {
		l.RequestSnapshot(1)
		bounds, _ := conn.Source(log).Bounds(within(t))
		return bounds.First > 1
	})

	whole, dest := filepath.Join(t.TempDir(), "whole"), t.TempDir()
	must.OK(t, hub.Backup(within(t), whole, hub.BackupConfig{URLs: server.URL(), Logger: quiet()}))
	follow(t, server.URL(), dest, hub.FollowConfig{}).catchUp()
	for _, from := range []string{whole, dest} {
		_, err := hub.VerifyBackup(within(t), from)
		wantText(t, fmt.Sprint(err), "snapshot")
	}
	wantText(t, failedRestore(t, dest, hub.RestoreConfig{}), "snapshot")
}
