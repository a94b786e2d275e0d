package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestHints_QuoteIDs: a suggested command can be pasted into a shell even if an ID has a space.
func TestHints_QuoteIDs(t *testing.T) {
	const watch = "`distgear runs watch 'order 17'`"
	for _, c := range []struct {
		args           []string
		response, want string
	}{
		{[]string{"runs", "cancel", "order 17"}, `{}`, watch},
		{[]string{"runs", "watch", "order 17"}, `{}`, watch}, // the stream ends early
		{[]string{"runs", "watch", "order 17"}, `{"durable": true}`, watch},
		{[]string{"schedules", "run", "s"}, `{"run": "order 17"}`, watch},
		{[]string{"schedules", "run", "e/s"}, `{"executor": "e", "task": "t 1"}`, "`distgear tasks show e 't 1'`"},
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, c.response+"\n")
		}))
		var errs strings.Builder
		Run(t.Context(), append(c.args, "--gateway", s.URL), strings.NewReader(""), io.Discard, &errs)
		s.Close()

		if !strings.Contains(errs.String(), c.want) {
			t.Errorf("%q: got %q, want %s", c.args, errs.String(), c.want)
		}
	}
}
