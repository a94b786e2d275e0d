package gateway

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/executor"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/record"
	"github.com/distgear/distgear/schedule"
)

// problem is an RFC 9457 problem document.
type problem struct {
	Type    string           `json:"type"`
	Title   string           `json:"title"`
	Status  int              `json:"status"`
	Detail  string           `json:"detail,omitempty"`
	Outcome string           `json:"outcome,omitempty"` // "never ran", "failed", "unknown"
	Clean   bool             `json:"clean,omitempty"`   // failed, and nothing was changed
	Node    cluster.NodeName `json:"node,omitempty"`
	Run     record.RunID     `json:"run,omitempty"`
	Task    executor.TaskID  `json:"task,omitempty"`
	Step    string           `json:"step,omitempty"` // of a transaction

	slug       string // the last part of Type
	retryAfter int    // seconds until the request may succeed; zero: not known
}

const typeBase = "https://pkg.go.dev/github.com/distgear/distgear/gateway#"

// titles maps the slug of a problem to its title. docs/reference/http.md lists the problems.
var titles = map[string]string{
	"bad-request":        "The request is malformed",
	"wrong-input":        "The input is not what the event or action takes",
	"unauthorized":       "A bearer token is needed",
	"forbidden":          "The request may come from another site",
	"no-right":           "The client does not have the right",
	"over-limit":         "The client has reached one of its limits",
	"not-found":          "There is no such thing",
	"unknown-event":      "No node handles this event",
	"unknown-run":        "No node remembers this run",
	"method-not-allowed": "The method is not allowed here",
	"slow-body":          "The body did not arrive in time",
	"unknown-executor":   "There is no such executor",
	"unknown-task":       "The executor does not know this task",
	"unknown-schedule":   "There is no such schedule",
	"task-failed":        "The task failed",
	"task-timed-out":     "The task ran out of time",
	"conflict":           "The state of the run or task forbids it",
	"cancelled":          "The run was cancelled",
	"not-acceptable":     "No acceptable response type is available",
	"unsupported-body":   "The body is encoded in a way that is not read here",
	"too-large":          "The body is too large",
	"event-failed":       "The event's handler failed",
	"event-timed-out":    "The event's handler ran out of time",
	"overloaded":         "The cluster is overloaded",
	"unavailable":        "The cluster is unavailable",
	"not-ready":          "The hub is not ready",
	"stopping":           "The gateway is stopping",
	"outcome-unknown":    "The outcome of the event is unknown",
	"fault":              "The gateway had an internal error",
}

// refusal returns the problem for a request that had no effect.
func refusal(status int, slug, detail string) *problem {
	return &problem{Status: status, slug: slug, Detail: detail, Outcome: "never ran"}
}

// writeProblem responds with p and the headers that its status calls for.
func (h *handler) writeProblem(w http.ResponseWriter, r *http.Request, p *problem) {
	p.Type, p.Title = typeBase+p.slug, cmp.Or(p.Title, titles[p.slug])
	body, err := json.Marshal(p)
	if err != nil {
		panic(err) // strings and numbers only
	}

	head := w.Header()
	head.Set("Content-Type", "application/problem+json")
	if p.Run != "" {
		head.Set("Distgear-Run", headerValue(string(p.Run)))
	}
	if p.Task != "" {
		head.Set("Distgear-Task", headerValue(string(p.Task)))
	}
	switch p.Status {
	case http.StatusUnauthorized:
		if r.ContentLength != 0 { // or net/http would wait for the body before it answers
			head.Set("Connection", "close")
		}
		head.Set("WWW-Authenticate", `Bearer realm="distgear"`)
	case http.StatusServiceUnavailable, http.StatusTooManyRequests:
		head.Set("Retry-After", strconv.Itoa(max(p.retryAfter, 1)))
	}

	h.writeBody(w, r, p.Status, body)
}

// outcomeText returns the value of problem.Outcome for o.
func outcomeText(o distgear.Outcome) string {
	switch o {
	case distgear.NeverRan:
		return "never ran"
	case distgear.FailedClean, distgear.FailedDirty:
		return "failed"
	default:
		return "unknown"
	}
}

// inputError means that an input was refused before the event was raised or the signal sent.
type inputError struct {
	error

	node cluster.NodeName // the node that was asked to check the input
}

func (e *inputError) Unwrap() error { return e.error }

func (e *inputError) problem() *problem {
	p := refusal(http.StatusBadRequest, "wrong-input", e.Error())
	p.Node = e.node
	if remote, ok := errors.AsType[*distgear.RemoteError](e.error); ok {
		p.Detail, p.Node = remote.Message, remote.Node
	}
	return p
}

// problemOfRaise converts the error of raising an event or, if run is set, of the run's future.
// It first determines whether the event ran, because the event's handler may itself have
// returned any of the sentinel errors.
func problemOfRaise(err error, run record.RunID) *problem {
	if wrong, ok := errors.AsType[*inputError](err); ok {
		return wrong.problem()
	}

	outcome := distgear.OutcomeOf(err)
	p := &problem{Detail: err.Error(), Run: run}
	remote, reported := errors.AsType[*distgear.RemoteError](err)
	if reported {
		p.Node = remote.Node
	} else if run != "" && errors.Is(err, distgear.ErrInvalid) {
		outcome = distgear.Unknown // the event was sent, but the reply could not be decoded
	}
	p.Outcome, p.Clean = outcomeText(outcome), outcome == distgear.FailedClean

	// causedBy reports whether target is the failure of this event itself, rather than an error
	// that its handler passed on. In the first case the message starts with target's text.
	causedBy := func(target error) bool {
		return errors.Is(err, target) && (!reported || strings.HasPrefix(remote.Message, target.Error()))
	}
	switch ran := outcome == distgear.FailedClean || outcome == distgear.FailedDirty; {
	case outcome == distgear.Unknown:
		p.Status, p.slug = http.StatusGatewayTimeout, "outcome-unknown"
	case causedBy(distgear.ErrCancelled):
		p.Status, p.slug = http.StatusConflict, "cancelled"
	case causedBy(distgear.ErrConflict):
		p.Status, p.slug, p.Title = http.StatusConflict, "conflict", "The run with this ID has another input or key, or is of another event"
	case causedBy(distgear.ErrInvalid) && !reported:
		p.Status, p.slug = http.StatusBadRequest, "bad-request"
	case causedBy(distgear.ErrInvalid) && outcome != distgear.FailedDirty:
		p.Status, p.slug = http.StatusBadRequest, "wrong-input"
	case ran && causedBy(distgear.ErrTimeout):
		p.Status, p.slug = http.StatusUnprocessableEntity, "event-timed-out"
	case ran:
		p.Status, p.slug = http.StatusUnprocessableEntity, "event-failed"
	case causedBy(distgear.ErrNoNode):
		p.Status, p.slug = http.StatusNotFound, "unknown-event"
	case causedBy(distgear.ErrOverloaded), causedBy(distgear.ErrQueueTimeout):
		p.Status, p.slug = http.StatusServiceUnavailable, "overloaded"
	default: // ErrLeft, ErrRefused, and any other refusal by a node
		p.Status, p.slug = http.StatusServiceUnavailable, "unavailable"
	}
	return p
}

// problemOfRun converts the error of a query or operation on a run.
func problemOfRun(err error, run record.RunID) *problem {
	if wrong, ok := errors.AsType[*inputError](err); ok {
		return wrong.problem()
	}

	p := &problem{Detail: err.Error(), Run: run, Outcome: outcomeText(distgear.OutcomeOf(err))}
	switch is := func(target error) bool { return errors.Is(err, target) }; {
	case is(distgear.ErrNoRun):
		p.Status, p.slug, p.Outcome, p.Run = http.StatusNotFound, "unknown-run", "never ran", ""
	case is(distgear.ErrOverloaded):
		p.Status, p.slug = http.StatusServiceUnavailable, "overloaded"
	case is(distgear.ErrUnknown), is(distgear.ErrTimeout), is(context.DeadlineExceeded):
		p.Status, p.slug = http.StatusGatewayTimeout, "outcome-unknown"
	case is(distgear.ErrNoNode), is(distgear.ErrLeft), is(distgear.ErrRefused):
		p.Status, p.slug = http.StatusServiceUnavailable, "unavailable"
	case is(context.Canceled): // if the client cancelled, it does not read the response
		p.Status, p.slug = http.StatusServiceUnavailable, "stopping"
	case is(fault.ErrSignalTooLarge):
		p.Status, p.slug, p.Outcome = http.StatusRequestEntityTooLarge, "too-large", "never ran"
	case is(distgear.ErrInvalid): // a node or the ledger refused because of the run's state
		p.Status, p.slug, p.Outcome = http.StatusConflict, "conflict", "never ran"
		if remote, ok := errors.AsType[*distgear.RemoteError](err); ok {
			p.Detail, p.Node = remote.Message, remote.Node // omit the error's kind, which no user program defined
		}
	default:
		p.Status, p.slug = http.StatusConflict, "conflict"
	}
	return p
}

// problemOfQuery converts the error of a query that concerns no particular run.
func problemOfQuery(err error) *problem { return problemOfRun(err, "") }

// problemOfTask converts the error of a query or operation on an executor, task or schedule.
// A refused operation has had no effect.
func problemOfTask(err error) *problem {
	p := &problem{Detail: err.Error(), Outcome: "never ran"}
	switch is := func(target error) bool { return errors.Is(err, target) }; {
	case is(executor.ErrNoExecutor):
		p.Status, p.slug = http.StatusNotFound, "unknown-executor"
	case is(executor.ErrNoTask):
		p.Status, p.slug = http.StatusNotFound, "unknown-task"
	case is(schedule.ErrNoSchedule), is(executor.ErrNoSchedule):
		p.Status, p.slug = http.StatusNotFound, "unknown-schedule"
	case is(distgear.ErrUnknown), is(distgear.ErrTimeout), is(context.DeadlineExceeded):
		p.Status, p.slug, p.Outcome = http.StatusGatewayTimeout, "outcome-unknown", "unknown"
	case is(distgear.ErrConflict):
		p.Status, p.slug, p.Title = http.StatusConflict, "conflict", "The task with this ID has another action, input, key or batch"
	case is(executor.ErrState):
		p.Status, p.slug = http.StatusConflict, "conflict"
	case is(distgear.ErrInvalid):
		p.Status, p.slug = http.StatusBadRequest, "bad-request"
	case is(executor.ErrFull), is(distgear.ErrOverloaded):
		p.Status, p.slug = http.StatusServiceUnavailable, "overloaded"
	case is(context.Canceled): // if the client cancelled, it does not read the response
		p.Status, p.slug, p.Outcome = http.StatusServiceUnavailable, "stopping", "unknown"
	default: // ErrNoNode, ErrLeft, ErrRefused, ErrShutdown
		p.Status, p.slug = http.StatusServiceUnavailable, "unavailable"
	}
	return p
}

// problemOfTaskResult converts the error with which an accepted task ended.
func problemOfTaskResult(err error, id executor.TaskID) *problem {
	p := problemOfRaise(err, "")
	p.Task = id
	if _, ran := errors.AsType[*distgear.RemoteError](err); !ran && errors.Is(err, distgear.ErrCancelled) {
		p.Status, p.slug, p.Outcome = http.StatusConflict, "cancelled", "never ran"
	}

	switch p.slug {
	case "event-failed":
		p.slug = "task-failed"
	case "event-timed-out":
		p.slug = "task-timed-out"
	case "unknown-event": // the task never ran: the workers that could run it are gone
		p.Status, p.slug = http.StatusServiceUnavailable, "unavailable"
	}
	return p
}

func badRequest(detail string) *problem {
	return refusal(http.StatusBadRequest, "bad-request", detail)
}
