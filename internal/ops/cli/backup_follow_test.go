package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

func TestNoteOpenWork_SaysWhatIsNotPaused(t *testing.T) {
	for paused, want := range map[string]string{
		hub.RestoredReason: `"mail": 0 running`,
		"by anna":          "already paused, and left paused",
		"":                 "NOT paused",
	} {
		var a app
		var notes bytes.Buffer
		a.Errs = &notes
		a.noteOpenWork(hub.BackupInfo{Moment: &hub.MomentInfo{Work: []hub.OpenWork{{Executor: "mail", Paused: paused}}}})
		if !strings.Contains(notes.String(), want) || !strings.Contains(notes.String(), "`distgear tasks EXECUTOR`") {
			t.Errorf("with the reason %q it prints:\n%s", paused, &notes)
		}
	}
}

// The nodes of the restored moment are members, and silent, until their TTL ends.
func TestResumeRestored_WaitsForTheOldNodes(t *testing.T) {
	t.Chdir(t.TempDir())
	quiet := slog.New(slog.DiscardHandler)
	h, err := hub.Start(t.Context(), hub.Config{Dir: hub.InMemory, Listen: "127.0.0.1:0", TTL: 8 * time.Second, Logger: quiet})
	must.OK(t, err)
	defer h.Close()
	n, err := distgear.Join(t.Context(), distgear.Config{Hub: h.URL(), Logger: quiet})
	must.OK(t, err)

	following, stop := context.WithCancel(t.Context())
	defer stop()
	must.OK(t, hub.FollowBackup(following, "backup", hub.FollowConfig{
		BackupConfig: hub.BackupConfig{URLs: h.URL(), Logger: quiet}, Interval: 20 * time.Millisecond, Stored: func(time.Time) { stop() },
	}))
	must.OK(t, n.Leave(t.Context()))
	_, err = hub.Restore(t.Context(), "backup", "restored", hub.RestoreConfig{Logger: quiet})
	must.OK(t, err)

	ctx, stopHub := context.WithCancel(t.Context())
	printed, out := io.Pipe()
	go func() {
		Run(ctx, strings.Fields("hub --json --ttl 8s --dir restored --listen 127.0.0.1:0 --http 127.0.0.1:0"), nil, out, io.Discard)
		out.Close()
	}()
	defer func() {
		stopHub()
		_, _ = io.Copy(io.Discard, printed) // until the hub has ended
	}()
	var urls struct{ Gateway string }
	must.OK(t, json.NewDecoder(printed).Decode(&urls))

	var got bytes.Buffer
	if code := Run(ctx, strings.Fields("executors resume --restored --gateway "+urls.Gateway), nil, &got, &got); code != command.OK || !strings.Contains(got.String(), "resumed") {
		t.Errorf("exit code %d\n%s", code, &got)
	}
}
