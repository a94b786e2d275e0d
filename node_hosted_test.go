package distgear_test

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/distgear/distgear"
)

// A process that hosts the only hub and was killed has its name again at once when it is started on the same directory,
// however long silent nodes count as members.
func TestJoin_AfterTheOnlyHubWasKilled(t *testing.T) {
	host := func(dir string) {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		n, err := distgear.Join(ctx, distgear.Config{Name: "n", Serve: "127.0.0.1:0", Dir: dir, TTL: time.Minute, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
			defer cancel()
			_ = n.Leave(ctx) // the test is over
		})
	}
	first, copied := t.TempDir(), t.TempDir()
	host(first)
	if err := os.CopyFS(copied, os.DirFS(first)); err != nil { // what is on the disk when it is killed now
		t.Fatal(err)
	}
	host(copied)
}
