package gateway

import (
	"crypto/sha256"
	_ "embed"
	"errors"
	"log/slog"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/blackboard"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/config/rights"
	"github.com/distgear/distgear/internal/ops/console"
	"github.com/distgear/distgear/internal/ops/schedules"
)

// DefaultAddr is the address on which a gateway listens by default.
const DefaultAddr = "127.0.0.1:8422"

// maxInput is the maximum size of an input's JSON, in bytes. Encoding adds one byte.
const maxInput = distgear.MaxPayload - 1

// Config configures a gateway. The zero value is usable: no token, loopback only.
type Config struct {
	// Token is the bearer token that allows everything. If it and Rights are empty, no token is
	// needed and only programs on this machine are served.
	Token string

	// Origins lists the origins of web pages that may use the gateway, such as
	// "https://ops.example". "*" allows any origin, but only together with a Token. Empty means
	// only the gateway's own origin.
	Origins []string

	// MaxBody limits the size of a request body, in bytes. Zero means the size limit of an
	// input (see [distgear.MaxPayload]), which is also the maximum.
	MaxBody int64

	// Read limits the time to receive a request's header, and then its body. Zero means 30 s.
	Read time.Duration

	// Write limits the time to send a response, or one event of a stream. Zero means 30 s.
	Write time.Duration

	// Idle is how long an unused connection stays open. Zero means 2 min.
	Idle time.Duration

	// Heartbeat is the interval between the comment lines that keep a stream alive. Zero
	// means 15 s.
	Heartbeat time.Duration

	// Grace is how long a stopping server waits for requests in flight. Zero means 3 s, so that
	// the node can leave within the 10 s that Docker gives a process to stop.
	Grace time.Duration

	// Logger receives warnings, panics and the audit. Nil means [slog.Default].
	Logger *slog.Logger

	// Rights is the path of the file that gives further tokens and client certificates their
	// rights and limits; see docs/operating/security.md. Changes count within a second. If the file cannot
	// be read, [Listen] fails, and the handler of [New] logs that and accepts only Token.
	Rights string

	// TLS is a directory with ca.crt, tls.crt and tls.key, as "distgear certs" makes it. [Listen]
	// then serves HTTPS, and follows changes of the files. Empty means HTTP. [New] ignores TLS,
	// and takes the client certificates that the enclosing server has verified.
	TLS string
}

func (c Config) withDefaults() Config {
	if c.MaxBody <= 0 || c.MaxBody > maxInput {
		c.MaxBody = maxInput
	}
	for _, d := range []struct {
		p *time.Duration
		v time.Duration
	}{
		{&c.Read, 30 * time.Second}, {&c.Write, 30 * time.Second}, {&c.Idle, 2 * time.Minute},
		{&c.Heartbeat, 15 * time.Second}, {&c.Grace, 3 * time.Second},
	} {
		if *d.p <= 0 {
			*d.p = d.v
		}
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	return c
}

//go:embed openapi.json
var openAPI []byte

// handler is the gateway: an http.Handler over a backend. It is safe for concurrent use: only
// rights, accounts, recentReads and waitList, which have their own locks, change after newHandler.
//
// A request is served on the goroutine of net/http, in these steps:
//
//  1. ServeHTTP sets the deadlines and answers a CORS preflight request.
//  2. authenticate finds out who asks (auth.go), and admit checks that client's rights and
//     limits, and keeps the audit (visit.go). The route says what it needs (access.go).
//  3. The route's method parses the query and body (request.go) and calls the backend.
//  4. The method writes JSON (response.go), a problem document (problem.go) or server-sent
//     events (stream.go), without values if the client has a view (views.go). Only streams start a goroutine; see pump.
type handler struct {
	backend   backend
	cfg       Config
	tokenHash [sha256.Size]byte
	mux       *http.ServeMux
	byPattern map[string]route // of mux
	csrf      *http.CrossOriginProtection
	quit      <-chan struct{} // closed to end all streams; may be nil
	waitList  waitList

	rights    *rights.File // may be nil
	ticketKey [sha256.Size]byte
	accounts  accounts

	recentReads recentReads
}

func newHandler(b backend, cfg Config, quit <-chan struct{}) *handler {
	h := &handler{backend: b, cfg: cfg.withDefaults(), mux: http.NewServeMux(), csrf: http.NewCrossOriginProtection(), quit: quit}
	h.cfg.Token = strings.TrimSpace(cfg.Token) // a header cannot carry a trailing newline
	h.tokenHash = sha256.Sum256([]byte(h.cfg.Token))
	h.ticketKey = ticketKeyOf(h.cfg)
	if cfg.Rights != "" {
		var err error
		if h.rights, err = rights.Open(cfg.Rights, h.cfg.Logger); err != nil {
			h.cfg.Logger.Error("gateway: the rights file cannot be used, so it grants no rights", "error", err)
		}
	}

	for _, origin := range cfg.Origins {
		if err := h.csrf.AddTrustedOrigin(origin); err != nil && origin != anyOrigin {
			h.cfg.Logger.Warn("gateway: an origin is ignored because it is malformed: want one such as https://ops.example", "origin", origin)
		}
	}

	h.byPattern = map[string]route{}
	for _, r := range h.routes() {
		h.mux.HandleFunc(r.method+" "+r.path, r.serve)
		h.byPattern[r.method+" "+r.path] = r
	}
	return h
}

type route struct {
	method, path string
	serve        http.HandlerFunc
	access
}

// routes lists all routes. A test compares the list with openapi.json.
func (h *handler) routes() []route {
	return []route{
		{"POST", "/{$}", h.raiseLegacy, work(rights.Raise)},
		{"POST", "/v1/events/{name}", h.raiseEvent, work(rights.Raise)},
		{"GET", "/v1/runs", h.listRuns, valuesOr(viewOfRuns()).routine()},
		{"GET", "/v1/run-counts", h.countRuns, valueFree()},
		{"GET", "/v1/runs/{id}", h.findRun, valuesOr(viewOfRuns()).routine()},
		{"GET", "/v1/runs/{id}/events", h.watchRun, valuesOr(viewOfRuns()).routine()},
		{"POST", "/v1/runs/{id}/cancel", h.cancelRun, operating()},
		{"POST", "/v1/runs/{id}/undo/{step}", h.resolveUndo, operating()},
		{"GET", "/v1/runs/{id}/journal", h.getJournal, valuesOr(viewOfRuns()).routine()},
		{"GET", "/v1/runs/{id}/recording", h.getRecording, values()},
		{"POST", "/v1/runs/{id}/signal", h.signalRun, work(rights.Operate)},
		{"POST", "/v1/runs/{id}/approve", h.approveRun, operating()},
		{"POST", "/v1/runs/{id}/adopt", h.adoptRun, operating()},
		{"POST", "/v1/runs/{id}/fork", h.forkRun, operating()},
		{"POST", "/v1/runs/{id}/terminate", h.terminateRun, operating()},
		{"POST", "/v1/repairs/{action}", h.repairRuns, operating()},
		{"GET", "/v1/pauses", h.listPauses, valuesOr(viewOfPauses()).routine()},
		{"POST", "/v1/pauses", h.changePause(verbPause), operating()},
		{"POST", "/v1/pauses/resume", h.changePause(verbResume), operating()},
		{"GET", "/v1/lifecycle", h.watchLifecycle, valuesOr(viewOfRuns()).routine()},
		{"GET", "/v1/members", h.listMembers, valueFree()},
		{"GET", "/v1/locks", h.inspect(inspectLocks), valueFree()},
		{"GET", "/v1/objects", h.inspect(inspectObjects), summary(viewOfObjects())},
		{"GET", "/v1/objects/{name}/values", h.listValues, values()},
		{"GET", "/v1/objects/{name}/messages", h.watchMessages, values()},
		{"GET", "/v1/queues", h.inspect(inspectQueues), valueFree()},
		{"POST", "/v1/queues/{name}/purge", h.purgeQueue, operating()},
		{"GET", "/v1/spaces", h.inspect(inspectSpaces), valueFree()},
		{"GET", "/v1/spaces/{name}", h.findSpace, valueFree()},
		{"GET", "/v1/spaces/{name}/entries", h.listEntries, values().routine()},
		{"POST", "/v1/spaces/{name}/entries", h.writeEntry, work(rights.Operate)},
		{"GET", "/v1/spaces/{name}/count", h.countEntries, values().routine()},
		{"POST", "/v1/spaces/{name}/take", h.takeEntries, work(rights.Operate)},
		{"POST", "/v1/transactions", h.commitTransaction, work(rights.Operate)},
		{"GET", "/v1/sessions", h.inspect(inspectSessions), valueFree()},
		{"GET", "/v1/doctor", h.inspect(inspectDoctor), summary(viewOfDoctor())},
		{"GET", "/v1/quarantines", h.listQuarantines, values()},
		{"POST", "/v1/quarantines/{id}/lift", h.liftQuarantine, operating()},
		{"GET", "/v1/executors", h.inspect(inspectExecutors), valueFree()},
		{"POST", "/v1/executors/{name}/pause", h.pauseExecutor, operating()},
		{"POST", "/v1/executors/{name}/resume", h.resumeExecutor, operating()},
		{"GET", "/v1/executors/{name}/tasks", h.listTasks, valuesOr(viewOfTasks()).routine()},
		{"POST", "/v1/executors/{name}/tasks", h.submitTask, work(rights.Operate)},
		{"GET", "/v1/executors/{name}/tasks/{id}", h.findTask, valuesOr(viewOfTasks()).routine()},
		{"POST", "/v1/executors/{name}/tasks/{id}/cancel", h.changeTask(verbCancel), operating()},
		{"POST", "/v1/executors/{name}/tasks/{id}/retry", h.changeTask(verbRetry), operating()},
		{"POST", "/v1/executors/{name}/tasks/{id}/park", h.changeTask(verbPark), operating()},
		{"POST", "/v1/executors/{name}/repairs/{action}", h.repairTasks, operating()},
		{"GET", "/v1/schedules", h.inspect(inspectSchedules), valueFree()},
		{"GET", "/v1/schedules/{schedule}", h.findSchedule, valuesOr(viewOfSchedules()).routine()},
		{"POST", "/v1/schedules/{schedule}/pause", h.changeSchedule(schedules.Pause), operating()},
		{"POST", "/v1/schedules/{schedule}/resume", h.changeSchedule(schedules.Resume), operating()},
		{"POST", "/v1/schedules/{schedule}/run", h.changeSchedule(schedules.Run), operating()},
		{"DELETE", "/v1/schedules/{schedule}", h.changeSchedule(schedules.Remove), operating()},
		{"GET", "/v1/executors/{name}/schedules/{schedule}", h.findSchedule, valuesOr(viewOfSchedules()).routine()},
		{"POST", "/v1/executors/{name}/schedules/{schedule}/pause", h.changeSchedule(schedules.Pause), operating()},
		{"POST", "/v1/executors/{name}/schedules/{schedule}/resume", h.changeSchedule(schedules.Resume), operating()},
		{"POST", "/v1/executors/{name}/schedules/{schedule}/run", h.changeSchedule(schedules.Run), operating()},
		{"DELETE", "/v1/executors/{name}/schedules/{schedule}", h.changeSchedule(schedules.Remove), operating()},
		{"GET", "/v1/boards", h.listBoards, summary(viewOfBoards())},
		{"GET", "/v1/boards/{board}", h.showBoard, values().routine()},
		{"GET", "/v1/boards/{board}/trace", h.listBoardTrace, values().routine()},
		{"GET", "/v1/boards/{board}/why/{id}", h.explainHypothesis, values().routine()},
		{"POST", "/v1/boards/{board}/pause", h.orderBoard(blackboard.Paused), operating()},
		{"POST", "/v1/boards/{board}/step", h.orderBoard(blackboard.Stepped), operating()},
		{"POST", "/v1/boards/{board}/resume", h.orderBoard(blackboard.Resumed), operating()},
		{"POST", "/v1/boards/{board}/stop", h.orderBoard(blackboard.Stopped), operating()},
		{"GET", "/v1/programs", h.inspect(inspectPrograms), summary(viewOfPrograms())},
		{"GET", "/v1/programs/{name}", h.showProgram, summary(viewOfPrograms())},
		{"POST", "/v1/programs/{name}/stop", h.stopProgram, operating()},
		{"GET", "/v1/states", h.inspect(inspectStates), valueFree()},
		{"GET", "/v1/states/{name}", h.showState, valuesOr(viewOfStates())},
		{"GET", "/v1/states/{name}/tree", h.showStateTree, valuesOr(viewOfTrees())},
		{"GET", "/v1/states/{name}/search", h.searchState, values()},
		{"GET", "/v1/states/{name}/sizes", h.showStateSizes, summary(viewOfSizes())},
		{"GET", "/v1/states/{name}/locks", h.listStateLocks, valueFree()},
		{"GET", "/v1/states/{name}/copies", h.listStateCopies, valueFree()},
		{"POST", "/v1/states/{name}/set", h.setInState, operating()},
		{"POST", "/v1/states/{name}/delete", h.deleteInState, operating()},
		{"POST", "/v1/states/{name}/export", h.exportState, operating()},
		{"POST", "/v1/states/{name}/import", h.importState, operating()},
		{"POST", "/v1/states/{name}/drop", h.dropState, operating()},
		{"POST", "/v1/states/{name}/handover", h.handOverState, operating()},
		{"GET", "/v1/copies", h.listAllCopies, valueFree()},
		{"GET", "/v1/keys", h.listKeys, valueFree()},
		{"POST", "/v1/keys/reseal", h.resealRuns, operating()},
		{"GET", "/v1/whoami", h.whoAmI, needs(0)},
		{"GET", "/v1/audit", h.listAudit, needs(rights.Look)},
		{"POST", "/v1/tickets", h.createTicket, needs(rights.Observe)},
		{"GET", "/v1/openapi.json", h.openAPI, needs(0)},
		{"GET", "/metrics", h.metrics(), needs(rights.Metrics)},
		{"GET", "/healthz", h.health, needs(0)},
		{"GET", "/readyz", h.ready, needs(0)},
	}
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer func() {
		if v := recover(); v != nil {
			h.handlePanic(w, r, v)
		}
	}()

	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cache-Control", "no-store")

	// Set deadlines per request. The ReadTimeout of http.Server would treat a request that waits
	// for its result as a lost client.
	rc := http.NewResponseController(w)
	_ = rc.SetWriteDeadline(time.Time{}) // if unsupported, the enclosing server has its own deadlines
	if r.ContentLength != 0 {
		_ = rc.SetReadDeadline(time.Now().Add(h.cfg.Read))
	}

	if console.Has(r) { // before authentication: the page is where a user signs in
		_ = rc.SetWriteDeadline(time.Now().Add(h.cfg.Write))
		console.Serve(w, r)
		return
	}
	if h.handleCORS(w, r) {
		return
	}
	r, ticket := extractTicket(r)
	client, p := h.authenticate(r, ticket)
	if p == nil {
		r, p = restoreSegments(r)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	_, pattern := h.mux.Handler(r)
	if _, ok := h.byPattern[pattern]; !ok {
		h.writeNoRoute(w, r)
		return
	}
	h.admit(w, withTrace(r), client, h.byPattern[pattern])
}

// writeNoRoute responds to a request that matches no route. It replaces the mux's plain-text
// 404 or 405 with a problem document.
func (h *handler) writeNoRoute(w http.ResponseWriter, r *http.Request) {
	var rec statusRecorder
	h.mux.ServeHTTP(&rec, r)
	if allow := rec.Header().Get("Allow"); rec.status == http.StatusMethodNotAllowed && allow != "" {
		w.Header().Set("Allow", allow)
		h.writeProblem(w, r, refusal(http.StatusMethodNotAllowed, "method-not-allowed", r.Method+" is not among "+allow))
		return
	}
	h.writeProblem(w, r, refusal(http.StatusNotFound, "not-found", "no such path; GET /v1/openapi.json lists all paths"))
}

// statusRecorder is a ResponseWriter that records the header and status, and discards the body.
type statusRecorder struct {
	header http.Header
	status int
}

func (s *statusRecorder) Header() http.Header {
	if s.header == nil {
		s.header = http.Header{}
	}
	return s.header
}
func (s *statusRecorder) WriteHeader(status int)      { s.status = status }
func (s *statusRecorder) Write(b []byte) (int, error) { return len(b), nil }

// handlePanic logs a panic with its stack and reports the failure to the client. A response
// that has already begun stays broken.
func (h *handler) handlePanic(w http.ResponseWriter, r *http.Request, v any) {
	if err, ok := v.(error); ok && errors.Is(err, http.ErrAbortHandler) {
		panic(v)
	}

	h.cfg.Logger.ErrorContext(r.Context(), "gateway: panic", "method", r.Method, "path", r.URL.Path, "panic", v, "stack", string(debug.Stack()))
	if r.Method == http.MethodPost && r.URL.Path == "/" {
		h.writeLegacyFailure(w, r, "the gateway had an internal error; see its log")
		return
	}
	h.writeProblem(w, r, &problem{Status: http.StatusInternalServerError, slug: "fault", Detail: "the gateway had an internal error; see its log", Outcome: "unknown"})
}

// openAPI serves GET /v1/openapi.json.
func (h *handler) openAPI(w http.ResponseWriter, r *http.Request) {
	h.writeBody(w, r, http.StatusOK, slices.Clone(openAPI))
}

// ready serves GET /readyz.
func (h *handler) ready(w http.ResponseWriter, r *http.Request) {
	if err := h.backend.ready(r.Context()); err != nil {
		p := refusal(http.StatusServiceUnavailable, "not-ready", err.Error())
		p.Node = h.backend.name()
		h.writeProblem(w, r, p)
		return
	}
	h.health(w, r)
}

// health serves GET /healthz.
func (h *handler) health(w http.ResponseWriter, r *http.Request) {
	select {
	case <-h.backend.done():
		detail := "the node is out of its cluster"
		if err := h.backend.err(); err != nil {
			detail += ": " + err.Error()
		}
		p := refusal(http.StatusServiceUnavailable, "unavailable", detail)
		p.Node = h.backend.name()
		h.writeProblem(w, r, p)
	default:
		h.writeJSON(w, r, http.StatusOK, struct {
			Status string           `json:"status"`
			Node   cluster.NodeName `json:"node"`
		}{"ok", h.backend.name()})
	}
}
