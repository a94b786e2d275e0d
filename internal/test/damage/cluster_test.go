package damage

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestMain(m *testing.M) {
	testkit.SetParallel(8) // trials mostly wait for elections
	if testkit.RaceDetector {
		testkit.SetParallel(2) // its hubs are busy instead, and would starve each other and the tests of other packages
	}
	geartest.Main(m, geartest.Roles{"hub": runHub, "churn": runChurn})
}

// runHub runs a hub. It signals readiness before the hub has started, and prints "serving" when the hub is ready.
func runHub(ctx context.Context, args []string) error {
	var cfg hub.Config
	if err := json.Unmarshal([]byte(args[0]), &cfg); err != nil {
		return err
	}
	cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, nil))
	geartest.Ready()

	h, err := hub.Start(ctx, cfg)
	if err != nil {
		return err
	}
	defer h.Close()
	for h.Ready(ctx) != nil && ctx.Err() == nil && h.Err() == nil {
		testkit.Elapse(10 * time.Millisecond)
	}
	fmt.Println(servingLine)

	select {
	case <-ctx.Done():
		return nil
	case <-h.Done():
		return h.Err()
	}
}

const servingLine = "the hub is serving"

// runTrials runs a sample of trials in parallel, or as many as DISTGEAR_TRIALS says.
func runTrials(t *testing.T, sample int, trial func(t *testing.T, random *rand.Rand)) {
	t.Parallel()
	count, seed := sample, testkit.Seed(t)
	if testkit.RaceDetector {
		count = min(count, 6)
	}
	if text := os.Getenv("DISTGEAR_TRIALS"); text != "" {
		var err error
		count, err = strconv.Atoi(text)
		must(t, err)
	}

	for i := range count {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			trial(t, rand.New(rand.NewPCG(seed, uint64(i))))
		})
	}
}

// logStep logs a step with the time, as the hubs do.
func logStep(t *testing.T, words ...any) {
	t.Helper()
	t.Log(append([]any{time.Now().Format("15:04:05.000")}, words...)...)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A member is a hub that may be running.
type member struct {
	t       *testing.T
	cfg     hub.Config
	process *geartest.Process // nil while the hub is down
}

// newMembers returns one hub or three, which do not run yet.
func newMembers(t *testing.T, count int) (all []*member) {
	addrs, root := testkit.FreeAddrs(t, 2*count), t.TempDir()
	for i := range count {
		name := fmt.Sprint("h", i+1)
		cfg := hub.Config{Name: name, Listen: addrs[i], Dir: filepath.Join(root, name), TTL: testkit.TTL}
		if count > 1 {
			cfg.Route, cfg.Peers = addrs[count+i], addrs[count:]
		}
		all = append(all, &member{t: t, cfg: cfg})
	}
	return all
}

// start starts the hubs that are down, and does not wait for them.
func start(hubs ...*member) {
	for _, m := range hubs {
		if m.process != nil {
			continue
		}
		logStep(m.t, "start", m.cfg.Name)
		cfg, err := json.Marshal(m.cfg)
		must(m.t, err)
		m.process = geartest.Start(m.t, geartest.Child{Role: "hub", Args: []string{string(cfg)}, Env: []string{"GOMAXPROCS=1"}}) // idle threads would spin
	}
}

// serve starts hubs, and waits until they are ready.
func serve(hubs ...*member) {
	start(hubs...)
	for _, m := range hubs {
		testkit.Eventually(m.t, m.cfg.Name+" is ready", func() bool { return m.printed(servingLine) || m.hasExited() })
		if m.hasExited() {
			m.t.Fatalf("%s has exited", m.cfg.Name)
		}
	}
}

func kill(hubs ...*member) {
	for _, m := range hubs {
		if m.process == nil {
			continue
		}
		if m.hasExited() {
			m.t.Fatalf("%s has exited", m.cfg.Name)
		}
		logStep(m.t, "kill", m.cfg.Name)
		m.process.Kill()
		m.process = nil
	}
}

func (m *member) stop() {
	logStep(m.t, "stop", m.cfg.Name)
	must(m.t, m.process.Stop())
	m.process = nil
}

// end kills a hub or, less often, stops it.
func (m *member) end(random *rand.Rand) {
	if random.IntN(3) == 0 {
		m.stop()
	} else {
		kill(m)
	}
}

func (m *member) printed(text string) bool { return strings.Contains(m.process.Output(), text) }

func (m *member) hasExited() bool {
	select {
	case <-m.process.Done():
		return true
	default:
		return false
	}
}

func (m *member) hasSetAside() bool {
	_, err := os.Stat(filepath.Join(m.cfg.Dir, "damaged"))
	return err == nil
}

// urls returns the addresses of the hubs that run.
func urls(hubs ...*member) string {
	var all []string
	for _, m := range hubs {
		if m.process != nil {
			all = append(all, "nats://"+m.cfg.Listen)
		}
	}
	return strings.Join(all, ",")
}
