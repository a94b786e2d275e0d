package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

func TestDoctor_SaysThatAnOlderHubChecksNoStates(t *testing.T) {
	for version, wantsNote := range map[string]bool{"0.3.0": true, "0.4.0": false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"well":true,"hub":{"name":"h1","version":%q}}`, version)
		}))
		t.Cleanup(server.Close)

		var out, notes strings.Builder
		exit := Run(t.Context(), []string{"doctor", "--gateway", server.URL}, nil, &out, &notes)
		if exit != command.OK || strings.Contains(notes.String(), "does not check the states") != wantsNote {
			t.Errorf("at a hub of %s: exit code %d, and the notes %q", version, exit, &notes)
		}
	}
}
