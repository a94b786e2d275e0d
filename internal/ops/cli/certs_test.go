package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ops/cli/command"
)

func TestCerts_MakeAWorkingSet(t *testing.T) {
	t.Chdir(t.TempDir())
	expect := func(args string, code command.Exit, want string) {
		t.Helper()
		var out bytes.Buffer
		if got := Run(t.Context(), strings.Fields(args), nil, &out, &out); got != code || !strings.Contains(filepath.ToSlash(out.String()), want) {
			t.Errorf("distgear %s: exit code %d\n%s", args, got, &out)
		}
	}

	expect("certs c --renew", command.Usage, "no certificates to renew")
	expect("certs c --hub h1:4222", command.Usage, "without scheme and port")
	expect("certs c --node Hub", command.Usage, "choose another")
	expect("certs c", command.OK, "c/hub\nc/node\n")
	expect("certs c", command.Usage, "already has certificates")
	expect("certs c --node ann --json", command.OK, `"name":"ann"`)
	expect("certs c --renew --valid 48h", command.OK, "c/ann\nc/hub\nc/node\n")
	expect("hub --listen 127.0.0.1:0 --http 127.0.0.1:0 --tls c/node", command.NeverRan, "a client's certificate")

	if err := os.WriteFile("rights.yaml", []byte("ann: {may: hub, certificate: ann}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stopHub := context.WithCancel(t.Context())
	printed, out := io.Pipe()
	go func() {
		Run(ctx, strings.Fields("hub --json --listen 127.0.0.1:0 --http 127.0.0.1:0 --tls c/hub --rights rights.yaml"), nil, out, io.Discard)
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

	expect("whoami --tls c/ann --gateway "+urls.Gateway, command.OK, "ann")

	// Waiting does not help a command that lacks TLS.
	began := time.Now()
	expect("ready --wait 20s --gateway "+strings.TrimPrefix(urls.Gateway, "https://"), command.Unreachable, "--tls or DISTGEAR_TLS")
	if took := time.Since(began); took >= 20*time.Second {
		t.Errorf("ready has waited %v for a gateway that requires TLS", took)
	}

	expect("backup copy --tls c/node --hub "+urls.Hub, command.NeverRan, `refused the certificate of "node"`)
	expect("backup copy --tls c/ann --hub "+urls.Hub, command.OK, "copy")

	// A rights file may admit a certificate only under certain names, and the default name is random.
	_, err := distgear.Join(t.Context(), distgear.Config{Hub: urls.Hub, TLS: "c/node"})
	if err == nil || !strings.Contains(err.Error(), "DISTGEAR_NAME") {
		t.Errorf("Join returns %v, want the advice to set the name", err)
	}
}
