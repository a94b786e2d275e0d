package core_test

import (
	"log/slog"
	"os"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

// A process that hosts the only hub and was killed has its name again at once when it is started on the same directory,
// however long silent nodes count as members.
func TestJoin_AfterTheOnlyHubWasKilled(t *testing.T) {
	host := func(dir string) {
		testcluster.Join(t, distgear.Config{Name: "n", Serve: "127.0.0.1:0", Dir: dir, TTL: neverLost, Logger: slog.New(slog.DiscardHandler)})
	}
	first, copied := t.TempDir(), t.TempDir()
	host(first)
	if err := os.CopyFS(copied, os.DirFS(first)); err != nil { // what is on the disk when it is killed now
		t.Fatal(err)
	}
	host(copied)
}
