package damage

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/test/testkit"
)

// A hub rarely purges its log or deletes a large value, so few of its kills arrive then. The role churn
// does little else.

const churnObjects = 12

var churnLog = broker.LogConfig{Name: "churn", Subject: "churn"}

// churnSnapshotAt takes a record of 8 bytes for the end of a snapshot.
func churnSnapshotAt(record []byte) (at uint64, ok bool) {
	if len(record) != 8 {
		return 0, false
	}
	return binary.LittleEndian.Uint64(record), true
}

func churnVerification(dir string) broker.Verification {
	return broker.Verification{Dir: dir, Log: churnLog, SnapshotAt: churnSnapshotAt, Marked: true}
}

// runChurn runs a server on each directory, and scrubs them. The arguments are the directories and, for
// a cluster, as many routes. It prints "writing" when the log is open.
func runChurn(ctx context.Context, args []string) error {
	geartest.Ready()

	quiet, dirs := slog.New(slog.DiscardHandler), args[:(len(args)+1)/2]
	failed := make(chan error, len(dirs)) // one for each scrub
	var servers []*broker.Server
	for i, dir := range dirs {
		marks, err := broker.OpenMarks(dir, churnLog.Name, true)
		if err != nil {
			return err
		}
		cfg := broker.ServerConfig{Listen: "127.0.0.1:0", Tier: broker.Sync, Dir: dir, Marks: marks, Logger: quiet}
		if routes := args[len(dirs):]; len(routes) > 0 {
			cfg.Cluster = &broker.Cluster{Server: fmt.Sprint("h", i), Listen: routes[i], Routes: routes}
		}
		server, err := broker.StartServer(cfg)
		if err != nil {
			return err
		}
		servers = append(servers, server)
		go func() { failed <- scrubOften(dir, marks) }()
	}

	conn, err := broker.Dial(ctx, broker.ConnConfig{Server: servers[0], Logger: quiet})
	if err != nil {
		return err
	}
	cfg := churnLog
	cfg.Replicas = len(dirs)
	log, err := broker.OpenLog(ctx, conn, cfg)
	objects := conn.Objects(churnLog.Name)
	if err := errors.Join(err, objects.Create(ctx)); err != nil {
		return err
	}
	servers[0].Mark()
	fmt.Println("writing")

	go repeat(ctx, func(ctx context.Context) error { return churnObject(ctx, objects, dirs[0]) })
	go repeat(ctx, func(ctx context.Context) error { return churnRecords(ctx, log) })
	return <-failed
}

func scrubOften(dir string, marks *broker.Marks) (err error) {
	v := churnVerification(dir)
	v.Running = marks
	for err == nil {
		testkit.Elapse(100 * time.Millisecond)
		err = v.Confirm()
	}
	return err
}

// repeat calls f until ctx ends. Calls fail during elections.
func repeat(ctx context.Context, f func(context.Context) error) {
	for ctx.Err() == nil {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		if f(attempt) != nil {
			testkit.Elapse(20 * time.Millisecond)
		}
		cancel()
	}
}

// receiptOf returns the file that has the size of an object while its last operation is an acknowledged Put.
func receiptOf(dir, name string) string { return filepath.Join(dir, "receipt-"+name) }

func churnObject(ctx context.Context, objects *broker.Objects, dir string) error {
	name := fmt.Sprint(rand.IntN(churnObjects))
	if err := os.RemoveAll(receiptOf(dir, name)); err != nil {
		return err
	}
	if rand.IntN(2) == 0 {
		return objects.Delete(ctx, name)
	}

	size := 1 << (12 + rand.IntN(11))
	if err := objects.Put(ctx, name, make([]byte, size)); err != nil {
		return err
	}
	return os.WriteFile(receiptOf(dir, name), []byte(strconv.Itoa(size)), 0o600)
}

// churnRecords appends some records and a snapshot, and purges what that replaces.
func churnRecords(ctx context.Context, log *broker.Log) error {
	pipe, err := log.Pipe()
	if err != nil {
		return err
	}
	defer pipe.Close()

	last, err := log.Last(ctx)
	add := func(record []byte) error {
		acked := make(chan error, 1) // the answer may come after the timeout
		if err := pipe.Append(last, record, func(_ uint64, err error) { acked <- err }); err != nil {
			return err
		}
		last++
		select {
		case err := <-acked:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	for n := 1 + rand.IntN(30); n > 0 && err == nil; n-- {
		err = add(make([]byte, 1<<(10+rand.IntN(11))))
	}
	at := last
	if err == nil {
		err = add(binary.LittleEndian.AppendUint64(nil, at))
	}
	if err != nil {
		return err
	}
	return log.Purge(ctx, at)
}

// killChurn runs the role churn, and kills it within the given time after it has begun to write.
func killChurn(t *testing.T, random *rand.Rand, within time.Duration, args ...string) {
	t.Helper()
	servers := geartest.Start(t, geartest.Child{Role: "churn", Args: args})
	servers.Line("writing")
	testkit.Elapse(time.Duration(random.Int64N(int64(within))))
	select {
	case <-servers.Done():
		t.Fatal("the servers have ended")
	default:
		servers.Kill()
	}
}

// Three servers are killed three times while they purge and delete.
func TestKills_WhileThreeRemove(t *testing.T) {
	testkit.Long(t, "it waits for elections among three servers")
	runTrials(t, testkit.Sized(1, 4), func(t *testing.T, random *rand.Rand) {
		dirs, routes := []string{t.TempDir(), t.TempDir(), t.TempDir()}, testkit.FreeAddrs(t, 3)
		for range 3 {
			killChurn(t, random, 2*time.Second, append(dirs, routes...)...)
			for _, dir := range dirs {
				must(t, churnVerification(dir).Verify())
			}
		}
	})
}

// A server is killed five times while it purges and deletes. Then it loses each block of its objects in turn.
func TestKills_WhileOneRemoves(t *testing.T) {
	runTrials(t, testkit.Sized(1, 10), func(t *testing.T, random *rand.Rand) {
		v := churnVerification(t.TempDir())
		for range 5 {
			killChurn(t, random, 400*time.Millisecond, v.Dir)
			must(t, v.Verify())
		}

		blocks, err := fs.Glob(os.DirFS(v.Dir), "jetstream/*/streams/OBJ_churn/msgs/*.blk")
		must(t, err)
		for _, block := range blocks {
			checkLossIsFound(t, v.Dir, block)
		}
	})
}

// checkLossIsFound removes a block from a copy of dir, and expects Verify to find that out if an
// acknowledged object needs the block.
func checkLossIsFound(t *testing.T, dir, block string) {
	damaged := t.TempDir()
	must(t, os.CopyFS(damaged, os.DirFS(dir)))
	must(t, os.Remove(filepath.Join(damaged, block)))
	if _, found := errors.AsType[*broker.Damage](churnVerification(damaged).Verify()); found {
		return
	}

	withObjects(t, damaged, func(ctx context.Context, objects *broker.Objects) {
		for i := range churnObjects {
			name := strconv.Itoa(i)
			size, _ := os.ReadFile(receiptOf(dir, name)) // it may be missing, or empty after a kill
			if len(size) == 0 {
				continue
			}
			if data, err := objects.Get(ctx, name); err != nil || strconv.Itoa(len(data)) != string(size) {
				t.Errorf("without %s, object %s has %d bytes instead of %s: %v", block, name, len(data), size, err)
			}
		}
	})
}

// withObjects runs a server on dir while use is called.
func withObjects(t *testing.T, dir string, use func(context.Context, *broker.Objects)) {
	quiet := slog.New(slog.DiscardHandler)
	server, err := broker.StartServer(broker.ServerConfig{Tier: broker.File, Dir: dir, Logger: quiet})
	must(t, err)
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	conn, err := broker.Dial(ctx, broker.ConnConfig{Server: server, Logger: quiet})
	must(t, err)
	defer conn.Close()

	use(ctx, conn.Objects(churnLog.Name))
}
