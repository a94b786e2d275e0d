package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

// The settings in distgear.yaml hold for the hub, its gateway, the gateway's clients and backup.
func TestConfigFile_TokenAndBackup(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("distgear.yaml", []byte("token: secret\ncluster: shop\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	ctx, stopHub := context.WithCancel(t.Context())
	printed, out := io.Pipe()
	go func() {
		Run(ctx, []string{"hub", "--json", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0"}, nil, out, io.Discard)
		out.Close()
	}()
	defer func() {
		stopHub()
		_, _ = io.Copy(io.Discard, printed) // until the hub has ended
	}()
	var urls struct{ Hub, Gateway string }
	if err := json.NewDecoder(printed).Decode(&urls); err != nil {
		t.Fatal(err)
	}

	answer, err := http.Get(urls.Gateway + "/v1/members")
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if answer.StatusCode != http.StatusUnauthorized {
		t.Errorf("without the token: %s", answer.Status)
	}

	for _, c := range []struct {
		args string
		code command.Exit
		want string
	}{
		{"nodes --gateway " + urls.Gateway, command.OK, "alive"},
		{"backup copy --json --hub " + urls.Hub, command.OK, `{"dir":"copy"}`},
		{"backup copy --hub " + urls.Hub, command.NeverRan, "name a new directory"},
		{"backup copy --verify", command.OK, "whole: cluster shop, up to record "},
		{"backup . --verify", command.Failed, "neither a backup"},
		{"backup copy --verify --hub " + urls.Hub, command.Usage, "verify"},
		{"restore copy restored --json", command.OK, `"complete":true,"dirs":["restored"]}`},
		{"restore copy restored", command.NeverRan, "name a new directory"},
		{"restore copy two --hubs a,b", command.NeverRan, "not three"},
		{"backup s3://bucket/monday --hub " + urls.Hub, command.NeverRan, "not a local directory"},
		{"backup anna@host:/backups --hub " + urls.Hub, command.NeverRan, "not a local directory"},
		{"backup - --hub " + urls.Hub, command.NeverRan, "not a local directory"},
		{"backup T2027-01-03T14:00:00 --hub " + urls.Hub, command.OK, "14:00"},
		{"backup copy --follow --hub " + urls.Hub, command.NeverRan, "name an empty destination"},
		{"backup new --follow --retain 7 --hub " + urls.Hub, command.Usage, "a number with a unit"},
		{"backup new --follow --retain 1M --hub " + urls.Hub, command.Usage, "a number with a unit"},
		{"backup new --follow --retain 0s --hub " + urls.Hub, command.Usage, "must be positive"},
		{"backup new --follow --interval 5m --hub " + urls.Hub, command.NeverRan, "30s"},
		{"backup new --retain 7d --hub " + urls.Hub, command.Usage, "--retain needs --follow"},
		{"backup new --at 5m --hub " + urls.Hub, command.Usage, "--at needs --verify"},
		{"restore copy new --at=", command.Usage, "is not a time"},
		{"restore copy new --at 0001-01-01T00:00:00Z", command.Usage, "before any backup"},
		{"restore copy new --before 0", command.Usage, "numbered from 1"},
		{"restore copy new --at 5m", command.NeverRan, "only one moment"},
		{"executors resume --restored --gateway " + urls.Gateway, command.OK, "no executor is paused"},
		{"backup other --gateway " + urls.Gateway, command.Usage, "--hub"},
	} {
		var stdout, stderr bytes.Buffer
		code := Run(ctx, strings.Fields(c.args), nil, &stdout, &stderr)
		if got := stdout.String() + stderr.String(); code != c.code || !strings.Contains(got, c.want) {
			t.Errorf("distgear %s: exit code %d\n%s", c.args, code, got)
		}
	}
}
