//go:build unix

package recovery

import (
	"os"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit/must"
)

// backUpAndLoseAll makes the backup "monday", stores a batch that the backup lacks, and loses all hubs.
func (c *cluster) backUpAndLoseAll() {
	c.t.Helper()
	c.run("backup", "monday", "--hub", c.urls())
	if verdict := c.run("backup", "monday", "--verify"); !strings.HasPrefix(verdict, "whole") {
		c.t.Fatalf("the backup is %s", verdict)
	}

	c.store()
	c.batches--
	c.end(kill, c.hubs...)
	c.lose(c.hubs...)
}

func TestRecover_RestoreOne(t *testing.T) {
	t.Parallel()
	c := newFilledCluster(t, 1)
	c.backUpAndLoseAll()

	c.restore("monday", "restored")
	c.startIn(together)
	c.judge()
}

func TestRecover_RestoreThree(t *testing.T) {
	eachOrder(t, ordersOfThree, func(t *testing.T, o order) {
		c := newFilledCluster(t, 3)
		c.backUpAndLoseAll()

		c.restore("monday", "three", "--hubs", "h1,h2,h3")
		c.startIn(o)
		c.judge()
	})
}

func TestRecover_StartOnACopyOfABackup(t *testing.T) {
	t.Parallel()
	c := newFilledCluster(t, 1)
	c.backUpAndLoseAll()

	must.OK(t, os.CopyFS(c.path("copy"), os.DirFS(c.path("monday"))))
	c.useDirs("copy")
	c.startIn(together)
	c.judge()
}

func TestRecover_OneToThree(t *testing.T) {
	eachOrder(t, ordersOfThree, func(t *testing.T, o order) {
		c := newFilledCluster(t, 1)
		c.end(stop, c.hubs...)

		c.restore("h1", "three", "--hubs", "h1,h2,h3")
		c.startIn(o)
		c.judge()
	})
}

func TestRecover_OneInMemoryToThree(t *testing.T) {
	sample(t)
	c := newCluster(t, 1)
	c.useDirs("")
	c.fill()
	c.run("backup", "last", "--hub", c.urls())
	c.end(stop, c.hubs...)

	c.restore("last", "three", "--hubs", "h1,h2,h3")
	c.startIn(together)
	c.judge()
}

func TestRecover_ThreeToOne(t *testing.T) {
	sample(t)
	c := newFilledCluster(t, 3)
	c.run("backup", "last", "--hub", c.urls())
	c.end(stop, c.hubs...)

	c.restore("last", "one")
	c.startIn(together)
	c.judge()
}

// A move leaves the old directory unchanged, so the operator can return to it.
func TestRecover_ReturnAfterAMove(t *testing.T) {
	sample(t)
	c := newFilledCluster(t, 1)
	c.end(stop, c.hubs...)
	c.run("restore", "h1", "three", "--hubs", "h1,h2,h3")

	c.startIn(together)
	c.judge()
}
