//go:build unix

package recovery

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

// eachEnd runs a subtest for hubs that are stopped, and one for hubs that are killed.
func eachEnd(t *testing.T, test func(*testing.T, syscall.Signal)) {
	t.Parallel()
	t.Run("stopped", func(t *testing.T) { test(t, stop) })
	t.Run("killed", func(t *testing.T) { test(t, kill) })
}

func TestRecover_OnlyHubIsDown(t *testing.T) {
	eachEnd(t, func(t *testing.T, signal syscall.Signal) {
		t.Parallel()
		c := newFilledCluster(t, 1)
		c.end(signal, c.hubs...)

		c.startIn(together)
		c.judge()
	})
}

// h3 has missed a batch, so the order decides whether it meets a hub that has the batch early or late.
func TestRecover_AllHubsAreDown(t *testing.T) {
	eachOrder(t, ordersOfThree, func(t *testing.T, o order) {
		c := newFilledCluster(t, 3)
		c.end(stop, c.hubs[2])
		c.store()
		c.end(kill, c.hubs[:2]...)

		c.startIn(o)
		c.judge()
	})
}

// The new hub is on another machine, and the others are told of it one at a time.
func TestRecover_OneLostWhileOthersRun(t *testing.T) {
	sample(t)
	c := newFilledCluster(t, 3)
	lost := c.hubs[2]
	c.end(kill, lost)
	c.lose(lost)
	c.store()

	lost.move()
	c.startIn(together)
	for _, h := range c.hubs[:2] {
		c.end(stop, h)
		c.startIn(together)
	}
	c.judge()
}

// Only h1 has the last batch: h2 has missed it, and h3 has lost it. h2 and h3 must not serve without h1.
func TestRecover_OneLostWhileAllAreDown(t *testing.T) {
	eachOrder(t, ordersOfThree, func(t *testing.T, o order) {
		c := newFilledCluster(t, 3)
		c.end(stop, c.hubs[1])
		c.store()
		c.end(kill, c.hubs[0], c.hubs[2])
		c.lose(c.hubs[2])

		c.startIn(o)
		c.judge()
	})
}

func TestRecover_TwoLost(t *testing.T) {
	eachEnd(t, func(t *testing.T, signal syscall.Signal) {
		eachOrder(t, ordersOfThree, func(t *testing.T, o order) {
			c := newFilledCluster(t, 3)
			c.end(signal, c.hubs...)
			c.lose(c.hubs[1:]...)

			c.startIn(o)
			c.judge()
		})
	})
}

func TestRecover_TwoLostWhileOneRuns(t *testing.T) {
	eachOrder(t, ordersOfTwo, func(t *testing.T, o order) {
		c := newFilledCluster(t, 3)
		c.end(kill, c.hubs[1:]...)
		c.lose(c.hubs[1:]...)

		c.startIn(o)
		c.judge()
	})
}

// The survivor is slow, or is restarted, after an empty hub has seen it ask for admission. The empty hubs
// have time for elections then, and must elect nobody.
func TestRecover_TwoLostAndTheSurvivorIsLate(t *testing.T) {
	sample(t)
	c := newFilledCluster(t, 3)
	c.end(stop, c.hubs...)
	c.lose(c.hubs[1:]...)

	for _, h := range c.hubs[:2] {
		h.start()
		h.awaitRoute()
	}
	testkit.Elapse(maxPause / 4)
	c.end(kill, c.hubs[0])
	c.hubs[2].start()
	testkit.Elapse(3 * maxPause)

	c.startIn(together)
	c.judge()
}

func TestRecover_TwoLostToOne(t *testing.T) {
	eachEnd(t, func(t *testing.T, signal syscall.Signal) {
		sample(t)
		c := newFilledCluster(t, 3)
		c.end(signal, c.hubs...)

		if _, err := c.try("restore", "h1", "one"); err == nil || !strings.Contains(err.Error(), "--one-of-three") {
			t.Fatalf("a restore that may lose changes, without the flag: %v", err)
		}
		c.restore("h1", "one", "--one-of-three")
		c.startIn(together)
		c.judge()
	})
}

func TestRecover_ThreeCopiesOfOneDirectory(t *testing.T) {
	eachOrder(t, ordersOfThree, func(t *testing.T, o order) {
		c := newFilledCluster(t, 3)
		c.end(stop, c.hubs...)
		c.lose(c.hubs[1:]...)

		for _, h := range c.hubs[1:] {
			must.OK(t, os.CopyFS(c.path(h.dir), os.DirFS(c.path("h1"))))
		}
		c.startIn(o)
		c.judge()
	})
}

// A hub that was left out of a restore is refused. An empty directory lets it join.
func TestRecover_DirectoryFromBeforeARestore(t *testing.T) {
	sample(t)
	c := newFilledCluster(t, 3)
	c.run("backup", "last", "--hub", c.urls())
	c.end(stop, c.hubs...)
	c.restore("last", "three", "--hubs", "h1,h2,h3")
	c.hubs[0].start()
	c.hubs[1].start()
	c.awaitReady(c.hubs[:2]...)

	forgotten := c.hubs[2]
	forgotten.dir = "h3"
	forgotten.expectRefusal("the time before a restore")

	forgotten.dir = "empty"
	c.startIn(together)
	c.judge()
}

// A hub that is kept below the cluster's level stands for one of an earlier release. TestUpgrade has real ones.
func TestRecover_HubBelowTheLevel(t *testing.T) {
	t.Parallel()
	c := newFilledCluster(t, 1)
	c.end(stop, c.hubs...)

	h := c.hubs[0]
	h.flags = []string{"--max-level", "11"}
	h.expectRefusal("feature level")

	h.flags = nil
	c.startIn(together)
	c.judge()
}
