package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear/internal/ops/cli/command"
)

// handlerTransport serves requests without a network.
type handlerTransport http.HandlerFunc

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	h(w, r)
	return w.Result(), nil
}

// The progress of a run with another event or input is printed only if the gateway accepts the raise.
func TestRaise_ProgressOfAnotherRun(t *testing.T) {
	for _, c := range []struct {
		event, input string
		status       int
	}{
		{"order", `{"n":2}`, http.StatusConflict},
		{"refund", `{"n":1}`, http.StatusConflict},
		{"order", `{"N":1}`, http.StatusOK},
	} {
		synctest.Test(t, func(t *testing.T) {
			cl := &client{base: "http://localhost"}
			cl.http = &http.Client{Transport: handlerTransport(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet {
					w.Header().Set("Content-Type", "text/event-stream")
					_, _ = io.WriteString(w, "event: run\ndata: "+`{"id":"a","event":"order","state":"ok","input":{"n":1}}`+"\n\n")
					return
				}

				time.Sleep(time.Second) // the record arrives first
				w.Header().Set("Content-Type", "application/json")
				w.Header().Set("Distgear-Run", "a")
				w.WriteHeader(c.status)
				_, _ = io.WriteString(w, `{"type":"#conflict","status":409,"outcome":"never ran"}`)
			})}

			var notes bytes.Buffer
			a := &app{Env: command.Env{Out: io.Discard, Errs: &notes}}
			err := a.raise(t.Context(), cl, raiseRequest{event: c.event, id: "a", input: []byte(c.input)})
			if accepted := c.status == http.StatusOK; accepted != (err == nil) || accepted != strings.Contains(notes.String(), "order: ok") {
				t.Errorf("%s %s: %v, after %q", c.event, c.input, err, &notes)
			}
		})
	}
}
