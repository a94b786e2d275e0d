package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

const (
	// reportWait is how long a stop waits for a run's first report. A hub that has just started
	// gets one within a second.
	reportWait = 2 * time.Second

	endWait  = 5 * time.Second // for the end of a run that has been ordered to stop
	stopPoll = 50 * time.Millisecond
)

var errNoProgram = errors.New("the hub knows no program run of this name")

// programBackend is the part of a backend for the runs of unchanged programs.
type programBackend interface {
	findProgram(ctx context.Context, name string) (status.Run, error)
	stopProgram(ctx context.Context, q status.StopRequest) (ordered bool, err error)
}

// showProgram serves GET /v1/programs/{name}.
func (h *handler) showProgram(w http.ResponseWriter, r *http.Request) {
	w.Header().Add("Vary", "Accept")
	if _, p := parseQuery(r); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	find := func(ctx context.Context) (any, error) { return h.backend.findProgram(ctx, r.PathValue("name")) }
	if wantsStream(r) {
		h.poll(w, r, "program", problemOfProgram, find)
		return
	}

	run, err := find(r.Context())
	if err != nil {
		h.writeProblem(w, r, problemOfProgram(err))
		return
	}
	h.writeJSON(w, r, http.StatusOK, run)
}

// stopProgram serves POST /v1/programs/{name}/stop.
func (h *handler) stopProgram(w http.ResponseWriter, r *http.Request) {
	reason, p := h.readReason(w, r, true)
	var run status.Run
	if p == nil {
		run, p = h.orderStop(r, reason)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}

	if run = h.awaitProgram(r.Context(), run, endWait, func(run status.Run) bool { return run.State == status.Ended }); run.State != status.Ended {
		h.writeJSON(w, r, http.StatusAccepted, run)
		return
	}
	h.writeJSON(w, r, http.StatusOK, run)
}

// orderStop has the hub order the present run of the request's name to stop, and returns that run.
func (h *handler) orderStop(r *http.Request, reason string) (status.Run, *problem) {
	ctx := r.Context()
	conflict := func(format string, args ...any) *problem {
		return refusal(http.StatusConflict, "conflict", fmt.Sprintf(format, args...))
	}

	run, err := h.backend.findProgram(ctx, r.PathValue("name"))
	if err != nil {
		return run, problemOfProgram(err)
	}
	switch run = h.awaitProgram(ctx, run, reportWait, func(run status.Run) bool { return run.Reports || run.State == status.Ended }); {
	case run.State == status.Ended:
		return run, conflict("the program run %q has ended already", run.Name)
	case !run.Reports:
		return run, conflict("the processes of %q do not report to the hub, so they cannot be stopped from here: "+
			"send a signal to the home process instead", run.Name)
	}

	by := cmp.Or(audit.Who(ctx), "a client at "+r.RemoteAddr)
	ordered, err := h.backend.stopProgram(ctx, status.StopRequest{Name: run.Name, ID: run.ID, By: auditable(by), Reason: auditable(reason)})
	if err != nil {
		return run, &problem{Status: http.StatusGatewayTimeout, slug: "outcome-unknown", Title: "It is unknown whether the run will stop", Detail: err.Error(), Outcome: "unknown"}
	}
	if !ordered {
		return run, conflict("the program run %q has ended meanwhile, or another hub has taken over", run.Name)
	}
	return run, nil
}

// awaitProgram looks at a run until it meets a condition, or for at most patience. It returns the
// last state that it has seen.
func (h *handler) awaitProgram(ctx context.Context, run status.Run, patience time.Duration, met func(status.Run) bool) status.Run {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for !met(run) {
		select {
		case <-time.After(stopPoll):
		case <-ctx.Done():
			return run
		}

		switch latest, err := h.backend.findProgram(ctx, run.Name); {
		case err != nil: // a hub may be taking over
		case latest.ID == run.ID:
			run = latest
		default: // the next run has the name already
			run.State = status.Ended
		}
	}
	return run
}

func problemOfProgram(err error) *problem {
	if errors.Is(err, errNoProgram) {
		return refusal(http.StatusNotFound, "not-found", err.Error())
	}
	return problemOfQuery(err)
}

// listPrograms asks the hub for program runs. A node that is alone has none.
func (b nodeBackend) listPrograms(ctx context.Context, q ledger.Query) (*status.List, error) {
	node := nodeapi.Of(b.node)
	if node.Ledger.Alone() {
		return &status.List{Programs: []status.Run{}, Workers: []status.Worker{}}, nil
	}

	q.What = ledger.Programs
	answer, err := node.Inspect(ctx, q)
	return answer.Programs, err
}

func (b nodeBackend) findProgram(ctx context.Context, name string) (status.Run, error) {
	list, err := b.listPrograms(ctx, ledger.Query{ID: name})
	if err != nil {
		return status.Run{}, err
	}
	if len(list.Programs) == 0 {
		return status.Run{}, fmt.Errorf("%w: %.300q; `distgear state list` has the servers that run as copies", errNoProgram, name)
	}
	return list.Programs[0], nil
}

func (b nodeBackend) stopProgram(ctx context.Context, q status.StopRequest) (ordered bool, err error) {
	err = nodeapi.Of(b.node).AskHub(ctx, ledger.KindStopProgram, q, &ordered)
	return ordered, err
}
