package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/bench/proc"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit/tests3"
	"github.com/distgear/distgear/shared"
)

const patience = 2 * time.Minute

// A site is hubs with directories, a node, and a destination for their backup.
type site struct {
	*bench

	root, dest string
	addrs      []string // of each hub: for nodes, for HTTP and for other hubs
	hubs       []*exec.Cmd
	backup     *exec.Cmd // nil while none runs
	node       *distgear.Node
}

// newSite starts hubs, and joins them. After nil, the caller must call close.
func (b *bench) newSite(ctx context.Context, hubs int, handlers ...distgear.Handler) (s *site, err error) {
	s = &site{bench: b, hubs: make([]*exec.Cmd, hubs)}
	if s.root, err = os.MkdirTemp(b.dir, "site"); err != nil {
		return nil, err
	}
	if s.dest = filepath.Join(s.root, "backup"); b.store == "s3" {
		s.dest = "s3://" + tests3.Bucket + "/" + filepath.Base(s.root)
	}
	if s.addrs, err = proc.FreeAddresses(ctx, 3*hubs); err != nil {
		return nil, err
	}

	for i := range hubs {
		err = errors.Join(err, s.startHub(ctx, i))
	}
	for i := 0; i < hubs && err == nil; i++ {
		err = s.awaitHub(ctx, i)
	}
	if err == nil {
		joinCtx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		s.node, err = distgear.Join(joinCtx, distgear.Config{Hub: s.urls(), Handlers: handlers})
	}
	if err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

func (s *site) close() {
	kill(append(s.hubs, s.backup)...)
	if s.node != nil {
		leave(s.node)
	}
	_ = os.RemoveAll(s.root) // it is temporary
}

func leave(n *distgear.Node) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // its hubs may be gone
	defer cancel()
	_ = n.Leave(ctx)
}

// kill kills all processes before it waits for any. They may be nil, or have been killed before.
func kill(processes ...*exec.Cmd) {
	started := slices.DeleteFunc(slices.Clone(processes), func(p *exec.Cmd) bool { return p == nil || p.Process == nil })
	for _, p := range started {
		_ = p.Process.Kill()
	}
	for _, p := range started {
		_ = p.Wait()
	}
}

func (s *site) urls() string { return strings.Join(s.addrs[:len(s.hubs)], ",") }

func (s *site) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, s.tool, args...)
	cmd.Dir, cmd.Env = s.root, s.env
	return cmd
}

func hubName(i int) string { return fmt.Sprint("h", i) }

func (s *site) startHub(ctx context.Context, i int) error {
	n := len(s.hubs)
	args := []string{"hub", "--name", hubName(i), "--dir", hubName(i), "--ttl", "5s", "--listen", s.addrs[i], "--http", s.addrs[n+i]}
	if n > 1 {
		args = append(args, "--route", s.addrs[2*n+i], "--peers", strings.Join(s.addrs[2*n:], ","))
	}
	s.hubs[i] = s.command(ctx, args...)
	return s.hubs[i].Start()
}

func (s *site) awaitHub(ctx context.Context, i int) error {
	return s.command(ctx, "ready", "--wait", patience.String(), "--gateway", "http://"+s.addrs[len(s.hubs)+i]).Run()
}

// startBackup starts a backup with the default settings, and waits until it has caught up.
func (s *site) startBackup(ctx context.Context) error {
	started := time.Now()
	s.backup = s.command(ctx, "backup", s.dest, "--follow", "--hub", s.urls())
	printed, err := os.Create(filepath.Join(s.root, "backup.log"))
	if err != nil {
		return err
	}
	defer printed.Close()
	s.backup.Stderr = printed
	if err := s.backup.Start(); err != nil {
		return err
	}

	for ; ctx.Err() == nil; sleep(ctx, 50*time.Millisecond) {
		log, err := os.ReadFile(printed.Name())
		if err != nil || time.Since(started) > patience {
			return errors.Join(err, fmt.Errorf("the backup has not started:\n%s", log))
		}
		if strings.Contains(string(log), "the backup can be restored") {
			break
		}
	}
	return s.awaitBackup(ctx, started)
}

// awaitBackup waits until the backup can restore a moment.
func (s *site) awaitBackup(ctx context.Context, moment time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for ; ctx.Err() == nil; sleep(ctx, 100*time.Millisecond) {
		asked := time.Now()
		health, _ := shared.Doctor(ctx, s.node)
		if age, ok := health.Ledger.Backups[s.dest]; ok && asked.Add(-age).After(moment) {
			return nil
		}
	}
	return fmt.Errorf("the backup has not caught up: %w", context.Cause(ctx))
}

func (s *site) stopBackup() error {
	backup := s.backup
	s.backup = nil
	return errors.Join(backup.Process.Signal(syscall.SIGTERM), backup.Wait())
}

// restore restores the backup, and calls check with a hub that runs on the result, and its node.
func (s *site) restore(ctx context.Context, check func(*hub.Hub, *distgear.Node) error, flags ...string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	dir := filepath.Join(s.root, "restored")
	defer os.RemoveAll(dir)
	if out, err := s.command(ctx, append([]string{"restore", s.dest, dir}, flags...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("restore %s: %w\n%s", flags, err, out)
	}

	h, err := hub.Start(ctx, hub.Config{Listen: "127.0.0.1:0", Dir: dir, TTL: 20 * time.Second})
	if err != nil {
		return err
	}
	defer h.Close()
	n, err := distgear.Join(ctx, distgear.Config{Hub: h.URL()})
	if err != nil {
		return err
	}
	defer leave(n)
	return check(h, n)
}
