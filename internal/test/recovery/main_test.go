//go:build unix

package recovery

import (
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

var program = flag.String("distgear", "", "`path` of the command under test (default: built from this tree)")

func TestMain(m *testing.M) {
	testkit.SetParallel(4) // the tests mostly wait for elections
	flag.Parse()
	if err := buildAndRun(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func buildAndRun(m *testing.M) error {
	if *program == "" {
		dir, err := os.MkdirTemp("", "distgear-recovery-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(dir) }() // it is temporary

		*program = filepath.Join(dir, "distgear")
		build := exec.Command("go", "build", "-ldflags=-s -w", "-o", *program, "github.com/distgear/distgear/cmd/distgear")
		if out, err := build.CombinedOutput(); err != nil {
			return fmt.Errorf("building the command: %w\n%s", err, out)
		}
	}
	m.Run() // its exit code counts when TestMain returns
	return nil
}

// randomFor returns random numbers that depend only on the seed and on the name of the test.
func randomFor(t *testing.T) *rand.Rand {
	name := fnv.New64()
	name.Write([]byte(t.Name()))
	return rand.New(rand.NewPCG(testkit.Seed(t), name.Sum64()))
}

// sampleOneIn is how many of the long tests there are for each one that a plain `go test` runs.
const sampleOneIn = 32

// sample skips the test in a plain `go test`, unless the seed has drawn it.
func sample(t *testing.T) {
	t.Helper()
	if randomFor(t).IntN(sampleOneIn) != 0 {
		testkit.Long(t, "it waits for elections among three hubs, and this seed has drawn other tests")
	}
	t.Parallel()
}

// An order says how hubs are started: their names in turn, separated by commas, or together.
type order string

const together order = "together"

var (
	ordersOfThree = []order{"h1,h2,h3", "h1,h3,h2", "h2,h1,h3", "h2,h3,h1", "h3,h1,h2", "h3,h2,h1", together}
	ordersOfTwo   = []order{"h2,h3", "h3,h2", together}
)

// eachOrder runs a subtest for each order.
func eachOrder(t *testing.T, orders []order, test func(*testing.T, order)) {
	t.Parallel()
	for _, o := range orders {
		t.Run(string(o), func(t *testing.T) {
			sample(t)
			test(t, o)
		})
	}
}

// maxPause is longer than a hub waits for the directories of the others, and than an election takes.
const maxPause = 4 * time.Second

// startIn starts the hubs that do not run, and waits until all are ready.
func (c *cluster) startIn(o order) {
	c.t.Helper()
	if o == together {
		for _, h := range c.hubs {
			if !h.runs() {
				h.start()
			}
		}
		c.awaitReady(c.hubs...)
		return
	}

	names := strings.Split(string(o), ",")
	for i, name := range names {
		h := c.named(name)
		h.start()
		if i < len(names)-1 {
			h.awaitRoute()
			testkit.Elapse(time.Duration(c.random.Int64N(int64(maxPause))))
		}
	}
	c.awaitReady(c.hubs...)
}
