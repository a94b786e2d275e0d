package cli

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

// TestLogin follows docs/operating/security.md, from the certificates to the audit.
func TestLogin(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "AppData"} {
		t.Setenv(name, dir)
	}
	expect := func(command, input string, code command.Exit, text string) string {
		t.Helper()
		var out, errs strings.Builder
		got := Run(t.Context(), strings.Fields(command), strings.NewReader(input), &out, &errs)
		if got != code || !strings.Contains(out.String()+errs.String(), text) {
			t.Fatalf("%s: exit code %d, want %d and %q\n%s%s", command, got, code, text, &out, &errs)
		}
		return out.String()
	}

	expect("certs certs --hub 127.0.0.1 --node viewer", "", command.OK, "")
	expect("token anna --may rule", "", command.Usage, "none of look")
	var anna map[string]string
	err := json.Unmarshal([]byte(expect("token anna --may operate --json", "", command.OK, "")), &anna)
	if err == nil {
		err = os.WriteFile("rights.yaml", []byte("viewer: {may: look, certificate: viewer}\nolga: {may: observe, token: the-token-of-an-observer}\n"+anna["entry"]), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	url := startSecuredHub(t)
	t.Setenv("DISTGEAR_GATEWAY", url)

	expect("whoami", "", command.Unreachable, "give --tls")
	expect("login --tls certs/viewer", "wrong", command.NeverRan, "rejected this token")
	expect("login --tls certs/viewer", "", command.OK, "viewer may: look")
	expect("runs cancel r", "", command.NeverRan, `does not allow "viewer" to operate`)

	expect("login", anna["token"]+"\r\n", command.OK, "anna may: look, raise, operate")
	t.Chdir("certs")
	expect("runs cancel r", "", command.NeverRan, "runs list")
	expect("audit", "", command.OK, "POST /v1/runs/r/cancel")
	expect("audit --json", "", command.OK, `"who":"anna"`)
	expect("state show shop", "", command.NeverRan, "no state named")
	expect("audit --reads", "", command.OK, "GET /v1/states/shop\n")
	expect("objects --token the-token-of-an-observer", "", command.OK, "values are omitted")
	expect("audit --token the-token-of-an-observer", "", command.NeverRan, `does not allow "olga" to look`)
	expect("token prometheus --may metrics", "", command.OK, "may: metrics")
	expect("whoami --tls viewer --gateway "+startSecuredHub(t), "", command.OK, "viewer may")

	expect("logout", "", command.OK, "")
	expect("whoami --tls hub", "", command.NeverRan, `no rights file lists the certificate "hub"`)
}

func TestGatewayURL_NeverInTheClearWithTLS(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, text := range []string{"tls: certs", "tls: certs\nbroken"} {
		if err := os.WriteFile("distgear.yaml", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for given, want := range map[string]string{"h.example:1": "https://h.example:1", "http://h.example:1": "", "http://[::1]:1": "http://[::1]:1"} {
			if got, err := new(app).gatewayURL(given); got != want {
				t.Errorf("%s with %q: %q, %v", given, text, got, err)
			}
		}
	}
}

// startSecuredHub runs a hub with the files in HOME until the test ends, and returns its gateway.
func startSecuredHub(t *testing.T) string {
	t.Helper()
	home := os.Getenv("HOME")
	args := append(strings.Fields("hub --json --listen 127.0.0.1:0 --http 127.0.0.1:0"),
		"--tls", filepath.Join(home, "certs", "hub"), "--rights", filepath.Join(home, "rights.yaml"))

	r, w := io.Pipe()
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		Run(t.Context(), args, nil, w, t.Output())
		_ = w.Close()
	})

	var started map[string]string
	if err := json.NewDecoder(r).Decode(&started); err != nil {
		t.Fatal(err)
	}
	return started["gateway"]
}
