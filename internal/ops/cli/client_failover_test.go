package cli

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestGateways_TheFirstReadyOneIsUsed(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", t.TempDir())
	first, stopFirst := startHubInProcess(t, "--name first --token secret")
	second, stopSecond := startHubInProcess(t, "--name second --token secret")

	// The system accepts connections for a frozen process.
	frozen, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()

	var requests atomic.Int32
	cutOff := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/readyz" {
			requests.Add(1)
		}
		w.WriteHeader(http.StatusServiceUnavailable)
		_, _ = w.Write([]byte(`{"type":"#not-ready","detail":"no writer"}`))
	}))
	defer cutOff.Close()

	down := testkit.FreeAddrs(t, 1)[0]
	gateways := func(addresses ...string) string { return " --gateway " + strings.Join(addresses, ",") }

	expectOutput(t, "login --token secret"+gateways(first, second), command.OK, "commands for "+second)
	expectOutput(t, "ready"+gateways(first, second), command.OK, "ready")
	expectOutput(t, "ready"+gateways(first, cutOff.URL), command.Failed, cutOff.URL+": not ready")
	expectOutput(t, "nodes"+gateways(down, frozen.Addr().String(), cutOff.URL, first), command.OK, "first")
	if requests.Load() != 0 {
		t.Error("a gateway that is not ready has had a request, although another is ready")
	}

	stopFirst()
	t.Setenv("DISTGEAR_GATEWAY", first+", "+second+",")
	expectOutput(t, "nodes", command.OK, "second")

	expectOutput(t, "logout", command.OK, "")
	expectOutput(t, "nodes", command.NeverRan, "requires a token")

	stopSecond()
	expectOutput(t, "nodes"+gateways(first, cutOff.URL), command.Failed, "no writer")
	expectOutput(t, "nodes", command.Unreachable, "none of the 2 gateways responds")
	expectOutput(t, "nodes"+gateways(first, "nats://"+down), command.Usage, "where nodes join")
	expectOutput(t, "nodes --gateway ,", command.Usage, "not a gateway URL")
}
