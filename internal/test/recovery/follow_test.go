//go:build unix

package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/tests3"
)

// follow starts a continuous backup, and returns a function that kills it.
func (c *cluster) follow(dest string) (kill func()) {
	cmd := c.command(c.t.Context(), c.clientTLS, "backup", dest, "--follow", "--interval", "100ms", "--hub", c.urls())
	cmd.Stderr = c.t.Output()
	must.OK(c.t, cmd.Start())

	kill = func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // it may have been killed before
	c.t.Cleanup(kill)
	return kill
}

// awaitBackup waits until doctor says that the backup has all that is stored now, and returns a moment of it.
func (c *cluster) awaitBackup() (moment time.Time) {
	c.t.Helper()
	now := time.Now()
	testkit.Eventually(c.t, "the backup catches up", func() bool {
		asked := time.Now()
		health, _ := c.doctor()
		for _, age := range health.Ledger.Backups {
			moment = asked.Add(-age)
		}
		return moment.After(now)
	})
	return moment
}

// followAndRestore kills a continuous backup and then all hubs, and restores a moment before the last batch.
func (c *cluster) followAndRestore(dest string, restoreFlags ...string) {
	c.t.Helper()
	killBackup := c.follow(dest)
	testkit.Eventually(c.t, "the backup can be restored", func() bool {
		_, err := c.try("backup", dest, "--verify")
		return err == nil
	})
	killBackup()
	c.store()
	killBackup = c.follow(dest)
	moment := c.awaitBackup()

	c.store()
	c.batches--
	c.awaitBackup()
	c.end(kill, c.hubs...)
	c.lose(c.hubs...)
	killBackup()

	if verdict := c.run("backup", dest, "--verify"); !strings.HasPrefix(verdict, "whole") || strings.Count(verdict, "\nhistory ") != 1 {
		c.t.Fatalf("the backup is %s", verdict)
	}
	c.restore(append([]string{dest, "restored", "--at", moment.Format(time.RFC3339Nano)}, restoreFlags...)...)
	c.startIn(together)

	gateway := c.hubs[0].gateway()
	if list := c.run("executors", "--gateway", gateway); strings.Count(list, "restored from a backup") != 2 {
		c.t.Errorf("the events and the tasks are not paused:\n%s", list)
	}
	c.run("executors", "resume", "--restored", "--gateway", gateway)
	c.judge()
}

func TestRecover_ContinuousBackup(t *testing.T) {
	t.Parallel()
	newFilledCluster(t, 1).followAndRestore("backup")
}

func TestS3_ContinuousBackup(t *testing.T) {
	testkit.InStep(t, "s3", "it needs SeaweedFS")
	server, err := tests3.Start(t.Context(), t.TempDir(), testkit.FreeAddrs(t, tests3.Ports))
	must.OK(t, err)
	t.Cleanup(server.Stop)

	c := newFilledCluster(t, 3)
	c.env = server.Env()
	c.followAndRestore("s3://"+tests3.Bucket+"/shop", "--hubs", "h1,h2,h3")
}
