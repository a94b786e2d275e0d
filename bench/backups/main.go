// Command backups measures continuous backups. Hubs, backups and restores are processes of the command distgear.
//
//	go run ./backups -dir /var/tmp                   # all three trials; S3 is SeaweedFS, whose weed must be in PATH
//	go run ./backups -run moments -store directory
//
// Run it in bench/: it builds the command.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/internal/test/testkit/tests3"
)

// A bench is the settings of all trials.
type bench struct {
	dir, tool, store          string
	disasters, moments, turns int
	history, burst            time.Duration

	random *rand.Rand
	env    []string // of all processes
}

func main() {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	var b bench
	trials := flag.String("run", "loss,moments,throughput", "`trials` to run")
	seed := flag.Uint64("seed", 1, "`seed` of the kills and the moments")
	flag.StringVar(&b.dir, "dir", os.TempDir(), "`directory` for the hubs and the backups")
	flag.StringVar(&b.tool, "distgear", "", "`path` of the command (default: built from this tree)")
	flag.StringVar(&b.store, "store", "s3", "`kind` of destination: s3 or directory")
	flag.IntVar(&b.disasters, "disasters", 10, "loss: how many `times` all hubs are destroyed")
	flag.IntVar(&b.moments, "moments", 200, "moments: `number` of restores")
	flag.DurationVar(&b.history, "history", 90*time.Second, "moments: `time` of load and kills")
	flag.IntVar(&b.turns, "turns", 7, "throughput: `number` of bursts with a backup, and without")
	flag.DurationVar(&b.burst, "burst", 4*time.Second, "throughput: `time` of a burst; loss: least time of load")
	flag.Parse()
	b.random = rand.New(rand.NewPCG(*seed, 0))

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := b.run(ctx, strings.Split(*trials, ","))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "backups:", err)
		os.Exit(1)
	}
}

func (b *bench) run(ctx context.Context, trials []string) (err error) {
	if b.store != "s3" && b.store != "directory" || min(b.disasters, b.moments, b.turns) < 1 {
		return errors.New("-store is s3 or directory, and the counts are at least 1")
	}
	if b.dir, err = os.MkdirTemp(b.dir, "backups"); err != nil {
		return err
	}
	defer os.RemoveAll(b.dir)
	b.env = []string{"HOME=" + b.dir, "TMPDIR=" + b.dir}

	if b.tool == "" {
		b.tool = filepath.Join(b.dir, "distgear")
		if out, err := exec.CommandContext(ctx, "go", "build", "-C", "..", "-o", b.tool, "./cmd/distgear").CombinedOutput(); err != nil {
			return fmt.Errorf("building the command: %w\n%s", err, out)
		}
	}
	if b.store == "s3" {
		server, err := b.startS3(ctx)
		if err != nil {
			return err
		}
		defer server.Stop()
		b.env = append(b.env, server.Env()...)
	}

	known := map[string]func(context.Context) error{"loss": b.measureLoss, "moments": b.checkMoments, "throughput": b.measureThroughput}
	for _, name := range trials {
		if known[name] == nil {
			return fmt.Errorf("there is no trial %q", name)
		}
		if err := known[name](ctx); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		fmt.Println()
	}
	return nil
}

func (b *bench) startS3(ctx context.Context) (*tests3.Server, error) {
	addrs, err := proc.FreeAddresses(ctx, tests3.Ports)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp(b.dir, "s3")
	if err != nil {
		return nil, err
	}
	return tests3.Start(ctx, dir, addrs)
}

// between returns a random duration.
func (b *bench) between(least, most time.Duration) time.Duration {
	return least + time.Duration(b.random.Int64N(int64(most-least)+1))
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
