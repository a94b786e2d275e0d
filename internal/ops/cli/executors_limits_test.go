package cli

import (
	"bytes"
	"context"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/gateway"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/ops/cli/command"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
)

func TestOperatorsGiveKeysAndSeeLimits(t *testing.T) {
	t.Parallel()
	begun, release := make(chan struct{}, 2), make(chan struct{}) // room for both runs
	job := &distgear.Event[string, string]{
		Name: "job", Durable: true, Limits: distgear.Limits{KeyConcurrency: 1},
		On: func(context.Context, *distgear.Run, string) (string, error) {
			begun <- struct{}{}
			<-release
			return "", nil
		},
	}
	n := testcluster.New(t, geartest.Nodes{Count: 1, Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{job} }}).Here()
	server := httptest.NewServer(gateway.New(n, gateway.Config{}))
	defer server.Close()
	defer close(release)

	run := func(line, pattern string) {
		t.Helper()
		var out bytes.Buffer
		code := Run(t.Context(), append(strings.Fields(line), "--gateway", server.URL), strings.NewReader(""), &out, &out)
		if code != command.OK || !regexp.MustCompile(pattern).Match(out.Bytes()) {
			t.Errorf("%s: exit code %d, want %q:\n%s", line, code, pattern, &out)
		}
	}

	run(`raise job "a" --async --id first --key ann`, "first")
	testkit.Eventually(t, "the first run has begun", func() bool { return len(begun) > 0 })
	run(`raise job "b" --async --id second --key ann`, "second")
	run("runs show second", `key +ann\nwaits +for the KeyConcurrency of job`)
	run("executors", `event job +- +- +1 +- +1 +1 `)
}
