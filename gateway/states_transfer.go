package gateway

// This file exports and imports states. Their files pass through in chunks, so Config.MaxBody does not limit them, and the
// limits on time are for a pause of the client.

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

const (
	// transferPauses is how many times longer than Config.Read and Config.Write the client of a transfer may pause. It is
	// often a pipe from or to a slow filter.
	transferPauses = 10

	// stepAttempts lets a transfer outlast a ledger that stalls for some seconds.
	stepAttempts = 4
)

// transferBackend is the part of a backend for exports and imports.
type transferBackend interface {
	takeTransferStep(ctx context.Context, step status.TransferStep, data []byte) (status.TransferAnswer, []byte, error)
}

// A transfer is an export or an import, as the goroutine of its request sees it.
type transfer struct {
	backend transferBackend
	step    status.TransferStep

	stopKeeping context.CancelFunc
	keeping     sync.WaitGroup
}

// beginTransfer returns a transfer, whose end must follow.
func (h *handler) beginTransfer(r *http.Request, first status.TransferStep) (*transfer, error) {
	first.ID, first.Name = rand.Text(), r.PathValue("name")
	t := &transfer{backend: h.backend, step: first}

	// The request's goroutine may wait for its client longer than the hub waits for a step.
	ctx, cancel := context.WithCancel(r.Context())
	keep := status.TransferStep{Verb: status.KeepTransfer, ID: t.step.ID}
	t.stopKeeping = cancel
	t.keeping.Go(func() {
		for ticks := time.Tick(status.TransferPatience / 6); ; {
			select {
			case <-ticks:
				_, _, _ = t.backend.takeTransferStep(ctx, keep, nil) // the next step reports a failure
			case <-ctx.Done():
				return
			}
		}
	})

	_, _, err := t.take(r.Context(), nil)
	t.step.Verb = status.MoveData
	return t, err
}

// take repeats the step while no hub answers.
func (t *transfer) take(ctx context.Context, data []byte) (answer status.TransferAnswer, taken []byte, err error) {
	for range stepAttempts {
		answer, taken, err = t.backend.takeTransferStep(ctx, t.step, data)
		if _, isAnswer := errors.AsType[*status.StateError](err); err == nil || isAnswer || ctx.Err() != nil {
			break
		}
	}
	return answer, taken, err
}

// end frees what the hub keeps for the transfer. If that fails, the hub does so by itself.
func (t *transfer) end(r *http.Request) {
	t.stopKeeping()
	t.keeping.Wait()

	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), auditTimeout)
	defer cancel()
	t.step.Verb = status.EndTransfer
	_, _, _ = t.backend.takeTransferStep(ctx, t.step, nil)
}

// exportState serves POST /v1/states/{name}/export.
func (h *handler) exportState(w http.ResponseWriter, r *http.Request) {
	if _, p := h.readReason(w, r, true); p != nil {
		h.writeProblem(w, r, p)
		return
	}

	t, err := h.beginTransfer(r, status.TransferStep{Verb: status.BeginExport})
	defer t.end(r)
	if err != nil {
		h.writeProblem(w, r, problemOfTransfer(err, false))
		return
	}

	w.Header().Set("Content-Type", "application/jsonl")
	visitOf(r).status = http.StatusOK
	control := http.NewResponseController(w)
	write := func(data []byte) error {
		_ = control.SetWriteDeadline(time.Now().Add(transferPauses * h.cfg.Write))
		_, err := w.Write(data)
		_ = control.Flush() // the next Write reports a failure
		return err
	}

	for answer := (status.TransferAnswer{}); err == nil && !answer.IsLast; t.step.Offset = answer.Offset {
		var data []byte
		if answer, data, err = t.take(r.Context(), nil); err == nil {
			err = write(data)
		}
	}
	if err == nil {
		return
	}

	// The status has been sent. So the file says why it ends, and the response stays incomplete for clients that do not look.
	p := problemOfTransfer(err, false)
	visitOf(r).status = p.Status
	line, _ := json.Marshal(map[string]string{"error": p.Detail}) // a string
	_ = write(fmt.Appendf(nil, "\n%s\n", line))
	panic(http.ErrAbortHandler)
}

// importState serves POST /v1/states/{name}/import.
func (h *handler) importState(w http.ResponseWriter, r *http.Request) {
	// Without this, net/http would wait for more of the body before it sends a refusal.
	w.Header().Set("Connection", "close")

	q, p := parseQuery(r, "reason", "edited")
	if encoding := r.Header.Get("Content-Encoding"); p == nil && encoding != "" && !strings.EqualFold(encoding, "identity") {
		p = refusal(http.StatusUnsupportedMediaType, "unsupported-body", fmt.Sprintf("Content-Encoding %q is not read here: send the file as it is", encoding))
	}

	var isEdited bool
	if p == nil {
		isEdited, p = boolParam(q, "edited")
	}

	var imported *status.ImportedState
	if visitOf(r).reason = q.Get("reason"); p == nil {
		imported, p = h.bringFile(w, r, isEdited)
	}
	if p != nil {
		h.writeProblem(w, r, p)
		return
	}
	h.writeJSON(w, r, http.StatusCreated, imported)
}

// bringFile passes the body of a request to the hub.
func (h *handler) bringFile(w http.ResponseWriter, r *http.Request, isEdited bool) (*status.ImportedState, *problem) {
	t, err := h.beginTransfer(r, status.TransferStep{Verb: status.BeginImport, IsEdited: isEdited})
	defer t.end(r)
	if err != nil {
		return nil, problemOfTransfer(err, false)
	}

	for buffer := make([]byte, status.TransferChunk); ; {
		n, isLast, p := h.readChunk(w, r, buffer)
		if p != nil {
			return nil, p
		}

		// The hub takes a chunk whole, or has no room for it yet. After the last, it answers until the state is complete.
		end, data := t.step.Offset+int64(n), buffer[:n]
		for t.step.IsLast = isLast; t.step.Offset < end || isLast; {
			answer, _, err := t.take(r.Context(), data)
			if err != nil {
				return nil, problemOfTransfer(err, isLast)
			}
			if answer.Imported != nil {
				return answer.Imported, nil
			}
			if answer.Offset == end {
				t.step.Offset, data = end, nil
			}
		}
	}
}

// readChunk reads until the buffer is full. It returns less from a slow client, so that the hub can report a fault early.
func (h *handler) readChunk(w http.ResponseWriter, r *http.Request, buffer []byte) (n int, isLast bool, p *problem) {
	control, pause := http.NewResponseController(w), transferPauses*h.cfg.Read

	var err error
	for began := time.Now(); err == nil && n < len(buffer) && (n == 0 || time.Since(began) < time.Second); {
		_ = control.SetReadDeadline(time.Now().Add(pause))
		var read int
		read, err = r.Body.Read(buffer[n:])
		n += read
	}

	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return 0, false, refusal(http.StatusRequestTimeout, "slow-body", fmt.Sprintf("nothing of the file has arrived for %v", pause))
	case errors.Is(err, io.EOF):
		_ = control.SetReadDeadline(time.Time{})
	case err != nil:
		return 0, false, badRequest("the file could not be read: " + err.Error())
	}
	return n, err != nil, visitOf(r).account.charge(n)
}

// problemOfTransfer describes the failure of a step. mayBeComplete is set once the hub may have had all of an import.
func problemOfTransfer(err error, mayBeComplete bool) *problem {
	failure, ok := errors.AsType[*status.StateError](err)
	if !ok {
		failure = &status.StateError{Cause: status.Gone, Text: err.Error()}
	}

	switch {
	case failure.Cause == status.WrongFile:
		return refusal(http.StatusBadRequest, "wrong-input", failure.Text+"; nothing is imported")
	case failure.Cause == status.Gone && !mayBeComplete:
		return refusal(http.StatusServiceUnavailable, "unavailable", failure.Text)
	case failure.Cause == status.Gone:
		failure = status.StateErrorf(status.OutcomeUnknown, "%s; `distgear state list` shows in a few seconds whether the state exists, and then it is whole", failure.Text)
	case failure.Cause != status.OutcomeUnknown:
		return problemOfState(failure, "")
	}
	return &problem{Status: http.StatusGatewayTimeout, slug: "outcome-unknown", Title: "It is unknown whether the state was imported", Detail: failure.Text, Outcome: "unknown"}
}

func (b nodeBackend) takeTransferStep(ctx context.Context, step status.TransferStep, data []byte) (answer status.TransferAnswer, _ []byte, err error) {
	node := nodeapi.Of(b.node)
	if node.Ledger.Alone() {
		return answer, nil, status.StateErrorf(status.NotFound, "the gateway's node has no hub, and so no states")
	}

	reply, err := node.Ask(ctx, ledger.KindTransfer, status.EncodeTransfer(step, data))
	if err == nil {
		answer, data, err = status.DecodeTransfer[status.TransferAnswer](reply)
	}
	if answer.Error != nil {
		err = answer.Error
	}
	return answer, data, err
}
