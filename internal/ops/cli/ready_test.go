package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

func TestReady(t *testing.T) {
	for _, c := range []struct {
		problem string // the first answer; the second is OK
		status  int
		wait    string
		want    command.Exit
	}{
		{"not-ready", 503, "0s", command.Failed},
		{"not-ready", 503, "1m", command.OK},
		{"unauthorized", 401, "1m", command.NeverRan},
	} {
		var asked atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if asked.Swap(true) {
				fmt.Fprint(w, `{"status":"ok"}`)
				return
			}
			w.WriteHeader(c.status)
			fmt.Fprintf(w, `{"type":"#%s","outcome":"never ran"}`, c.problem)
		}))
		t.Cleanup(server.Close)

		var out strings.Builder
		if got := Run(t.Context(), []string{"ready", "--gateway", server.URL, "--wait", c.wait}, nil, &out, &out); got != c.want {
			t.Errorf("%+v: exit code %d: %s", c, got, &out)
		}
	}
}
