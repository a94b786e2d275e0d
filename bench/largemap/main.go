// Command largemap measures hubs that hold a shared.Map larger than their memory: the time and the
// peak resident memory of filling, reading, overwriting, a backup, a restart and a late join. It
// checks every value that it reads. It needs Linux.
//
//	go run ./largemap -entries 1000000 -size 1024 -hubs 3
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/shared"
)

const callers = 512

type trial struct {
	entries, size int
	dir           string
	configs       []hub.Config
	processes     []*exec.Cmd
	urls          []string
	m             *shared.Map[int, []byte]
}

func main() {
	var t trial
	flag.IntVar(&t.entries, "entries", 1<<20, "`number` of entries")
	flag.IntVar(&t.size, "size", 1024, "`bytes` of a value")
	flag.StringVar(&t.dir, "dir", os.TempDir(), "`folder` on a disk")
	hubs := flag.Int("hubs", 1, "`number` of hubs: 1 or 3")
	port := flag.Int("port", 14310, "the first of six free `ports`")
	memory := flag.Int64("memory", 16<<20, "MemoryBudget of the hubs, in `bytes`")
	child := flag.String("hub", "", "run a hub with this `configuration`; used by the command itself")
	flag.Parse()
	slog.SetLogLoggerLevel(slog.LevelWarn)

	var err error
	if *child != "" {
		err = serve(*child)
	} else {
		err = t.run(context.Background(), *hubs, *port, *memory)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// serve runs a hub until the parent process ends.
func serve(config string) error {
	var cfg hub.Config
	if err := json.Unmarshal([]byte(config), &cfg); err != nil {
		return err
	}
	if _, err := hub.Start(context.Background(), cfg); err != nil {
		return err
	}

	fmt.Println("ready")
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}

func (t *trial) run(ctx context.Context, hubs, port int, memory int64) (err error) {
	if t.dir, err = os.MkdirTemp(t.dir, "largemap-"); err != nil {
		return err
	}
	defer func() {
		for i := range t.processes {
			t.kill(i)
		}
		err = errors.Join(err, os.RemoveAll(t.dir))
	}()

	address := func(i int) string { return fmt.Sprint("127.0.0.1:", port+i) }
	for i := range hubs {
		cfg := hub.Config{Name: fmt.Sprint("hub-", i), Listen: address(i), MemoryBudget: memory, TTL: time.Minute}
		if cfg.Dir = filepath.Join(t.dir, cfg.Name); hubs > 1 {
			cfg.Route, cfg.Peers = address(3+i), []string{address(3), address(4), address(5)}
		}
		t.configs, t.processes, t.urls = append(t.configs, cfg), append(t.processes, nil), append(t.urls, "nats://"+cfg.Listen)
	}
	if err := parallel(hubs, t.start); err != nil {
		return err
	}

	n, err := distgear.Join(ctx, distgear.Config{Hub: strings.Join(t.urls, ",")})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, n.Leave(ctx)) }()
	t.m = shared.NewMap[int, []byte](n, "large")
	return t.measure(ctx)
}

func (t *trial) measure(ctx context.Context) (err error) {
	phase := func(name string, count int, do func() error) {
		if err != nil {
			return
		}
		began := time.Now()
		err = do()
		took := time.Since(began).Seconds()
		fmt.Printf("%-14s %6.1f s %8.0f entries/s   peak MiB of hubs: %v\n", name, took, float64(count)/took, t.takePeaks())
	}
	store := func(key int) error { return t.m.Store(ctx, key, t.value(key)) }
	load := func(int) error {
		key := rand.IntN(t.entries)
		v, _, err := t.m.Load(ctx, key)
		return errors.Join(err, t.check(key, v))
	}
	last := len(t.configs) - 1

	phase("fill", t.entries, func() error { return parallel(t.entries, store) })
	if last == 0 {
		phase("backup", t.entries, func() error {
			dir := filepath.Join(t.dir, "backup")
			return errors.Join(hub.Backup(ctx, dir, hub.BackupConfig{URLs: t.urls[0]}), os.RemoveAll(dir))
		})

		// A standby on the first hub's NATS server builds the state without a copy of the log.
		standby := hub.Config{URLs: t.urls[0], Dir: filepath.Join(t.dir, "standby"), MemoryBudget: t.configs[0].MemoryBudget}
		t.configs, t.processes = append(t.configs, standby), append(t.processes, nil)
		phase("late standby", t.entries, func() error { return t.start(1) })
		t.kill(1)
		t.processes = t.processes[:1]
	}
	phase("random loads", t.entries/4, func() error { return parallel(t.entries/4, load) })
	phase("random stores", t.entries/2, func() error {
		return parallel(t.entries/2, func(int) error { return store(rand.IntN(t.entries)) })
	})
	phase("restart", t.entries, func() error { t.kill(last); return t.start(last) })
	if last > 0 {
		phase("late join", t.entries, func() error {
			t.kill(last)
			return errors.Join(os.RemoveAll(t.configs[last].Dir), t.start(last))
		})
	}
	phase("range", t.entries, func() error { return t.checkAll(ctx) })
	return err
}

func (t *trial) value(key int) []byte {
	return bytes.Repeat(binary.BigEndian.AppendUint64(nil, uint64(key)), t.size/8)
}

func (t *trial) check(key int, v []byte) error {
	if !bytes.Equal(v, t.value(key)) {
		return fmt.Errorf("the value of %d is wrong", key)
	}
	return nil
}

func (t *trial) checkAll(ctx context.Context) error {
	count := 0
	for e, err := range t.m.All(ctx) {
		if err := errors.Join(err, t.check(e.Key, e.Value)); err != nil {
			return err
		}
		count++
	}
	if count != t.entries {
		return fmt.Errorf("the map has %d entries, not %d", count, t.entries)
	}
	return nil
}

// parallel calls do with the numbers below count, and returns the first error.
func parallel(count int, do func(int) error) (first error) {
	var next atomic.Int64
	var once sync.Once
	var wg sync.WaitGroup
	for range callers {
		wg.Go(func() {
			for i := next.Add(1); i <= int64(count); i = next.Add(1) {
				if err := do(int(i - 1)); err != nil {
					once.Do(func() { first = err })
					return
				}
			}
		})
	}
	wg.Wait()
	return first
}

// start starts a hub and waits until it is ready.
func (t *trial) start(i int) error {
	config, err := json.Marshal(t.configs[i])
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(context.Background(), "/proc/self/exe", "-hub", string(config))
	cmd.Stderr = os.Stderr
	_, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr, cmd.Start()); err != nil {
		return err
	}

	t.processes[i] = cmd
	_, err = bufio.NewReader(out).ReadString('\n')
	return err
}

func (t *trial) kill(i int) {
	if cmd := t.processes[i]; cmd != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it reports the signal
	}
}

// takePeaks returns each hub's peak resident memory since the last call, in MiB, or 0 if it has ended.
func (t *trial) takePeaks() (peaks []int) {
	for _, cmd := range t.processes {
		if cmd == nil {
			continue
		}
		proc := fmt.Sprint("/proc/", cmd.Process.Pid)
		status, _ := os.ReadFile(proc + "/status")
		_, rest, _ := strings.Cut(string(status), "VmHWM:")

		var kib int
		_, _ = fmt.Sscan(rest, &kib)
		_ = os.WriteFile(proc+"/clear_refs", []byte("5"), 0) // resets the peak
		peaks = append(peaks, kib>>10)
	}
	return peaks
}
