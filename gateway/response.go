package gateway

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/record"
)

// writeJSON responds with v encoded as JSON, as far as the client may see it.
func (h *handler) writeJSON(w http.ResponseWriter, r *http.Request, status int, v any) {
	h.writeBody(w, r, status, visitOf(r).view.encode(v))
}

// writeBody responds with body and a newline, within Config.Write. It ignores write errors,
// which cannot be reported to the client.
func (h *handler) writeBody(w http.ResponseWriter, r *http.Request, status int, body []byte) {
	visitOf(r).status = status
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(h.cfg.Write))

	head := w.Header()
	if head.Get("Content-Type") == "" {
		head.Set("Content-Type", "application/json")
	}
	head.Set("Content-Length", strconv.Itoa(len(body)+1))

	w.WriteHeader(status)
	_, _ = w.Write(append(body, '\n'))
}

// writeRunAccepted responds with 202 and the location of the run.
func (h *handler) writeRunAccepted(w http.ResponseWriter, r *http.Request, id record.RunID) {
	w.Header().Set("Distgear-Run", headerValue(string(id)))
	w.Header().Set("Location", locationOf(r, "v1", "runs", string(id)))
	h.writeJSON(w, r, http.StatusAccepted, map[string]record.RunID{"run": id})
}

// writeTaskAccepted responds with 202 and the location of the task.
func (h *handler) writeTaskAccepted(w http.ResponseWriter, r *http.Request, name string, id executor.TaskID) {
	w.Header().Set("Distgear-Task", headerValue(string(id)))
	w.Header().Set("Location", locationOf(r, "v1", "executors", name, "tasks", string(id)))
	h.writeJSON(w, r, http.StatusAccepted, acceptedTask{name, id})
}

// headerValue returns an ID as a header value. An ID that a header cannot carry unchanged, such
// as one with a control character, is escaped as in a URL.
func headerValue(id string) string {
	if strings.ContainsFunc(id, func(r rune) bool { return r < ' ' || r == 0x7f }) || strings.TrimSpace(id) != id {
		return url.PathEscape(id)
	}
	return id
}
