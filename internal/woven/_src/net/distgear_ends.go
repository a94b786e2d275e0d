package net

// This file watches the callbacks by which frameworks report the end of a connection. A copy that is killed calls none.
//
// The stats handlers of gRPC are inherited: if one changes the state at the beginning of a connection, a duty calls the
// heir's handler of the same name for the end. The handler itself is not stored, since it leads to the server. Package
// wrappers adds the calls to gRPC. Any other callback that changes the state at an end is reported.

import (
	"context"
	"internal/distgear/copies"
	"io"
	"runtime"
	"sync"
	"syscall"
)

// A DGEndHandler stands for one stats handler.
type DGEndHandler struct {
	name    string // the same in each copy. It is stored
	end     func(context.Context)
	newDuty func(name string, ctx context.Context) func()

	mu          sync.Mutex
	connections uint64
	duties      map[uint64]runtime.DGDuty // by the number of the connection
}

// A dgConnectionKey is the name of a handler. In a context, it leads to that handler's number for the connection.
type dgConnectionKey string

// dgEndHandlers has a *DGEndHandler for each name.
var dgEndHandlers sync.Map

// dgSiteOfEnds is the stored name of the closures that newDuty returns.
const dgSiteOfEnds = "google.golang.org/grpc.StatsHandler.defer-ConnEnd"

// DGInheritEnds does what an entry of inherit: would. Its result lets the initial value of a variable call it.
func DGInheritEnds() bool {
	runtime.DGInherits = true
	return true
}

// DGAddEndHandler returns nil for a handler of gRPC's own. end tells the handler that a connection has ended, and the
// result of newDuty calls DGCallEndHandler.
func DGAddEndHandler(handler any, end func(context.Context), newDuty func(string, context.Context) func()) *DGEndHandler {
	name := copies.NameOfHandler(handler)
	if name == "" {
		return nil
	}

	for ; ; name += "'" { // several handlers may have one type
		h := &DGEndHandler{name: name, end: end, newDuty: newDuty, duties: map[uint64]runtime.DGDuty{}}
		if _, isTaken := dgEndHandlers.LoadOrStore(name, h); !isTaken {
			return h
		}
	}
}

// DGCallEndHandler is what an heir does for a connection of an ended copy.
func DGCallEndHandler(name string, ctx context.Context) {
	h, exists := dgEndHandlers.Load(name)
	if !exists {
		copies.WarnOfMissingHandler(name)
		return
	}
	h.(*DGEndHandler).end(ctx)
}

// Tag numbers a new connection.
func (h *DGEndHandler) Tag(ctx context.Context) context.Context {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.connections++
	return context.WithValue(ctx, dgConnectionKey(h.name), h.connections)
}

// Begin makes a call by which the handler learns of a tagged connection. That returns the context for the end.
func (h *DGEndHandler) Begin(tagged context.Context, call func() context.Context) context.Context {
	number, _ := tagged.Value(dgConnectionKey(h.name)).(uint64)
	h.mu.Lock()
	_, hasDuty := h.duties[number]
	h.mu.Unlock()
	if hasDuty || number == 0 {
		return call()
	}

	// One commit must have both the change and the duty.
	var stretch runtime.DGStretch
	stretch.Begin()
	defer stretch.End()

	var ctx context.Context
	if !DGChangesState(func() { ctx = call() }) {
		return ctx
	}
	duty := runtime.DGOwe(dgSiteOfEnds, runtime.DGDeferred, h.newDuty(h.name, ctx))

	h.mu.Lock()
	defer h.mu.Unlock()
	h.duties[number] = duty
	return ctx
}

// End makes the call by which the handler learns of the end.
func (h *DGEndHandler) End(ctx context.Context, call func()) {
	number, _ := ctx.Value(dgConnectionKey(h.name)).(uint64)
	h.mu.Lock()
	duty, hasDuty := h.duties[number]
	delete(h.duties, number)
	h.mu.Unlock()

	if hasDuty {
		defer duty.End()
		duty.Begin()
		call()
	} else if DGChangesState(call) {
		copies.WarnOfLostCallback("the stats handler "+h.name, "note each connection in the state in its TagConn, so that another copy inherits the end")
	}
}

// DGChangesState calls f, and reports whether that has changed the state on the calling goroutine.
func DGChangesState(f func()) bool {
	// The runtime notes changes only within a stretch.
	var stretch runtime.DGStretch
	stretch.Begin()
	defer stretch.End()

	debts := runtime.DGDebtsOfCaller()
	hadChanged := debts.HasChanged
	defer func() { debts.HasChanged = debts.HasChanged || hadChanged }()

	debts.HasChanged = false
	f()
	return debts.HasChanged || runtime.DGStepIsOpen()
}

// dgAfterRead lets the runtime follow a client's hang-up to the goroutine that cleans up: see runtime/distgear_ghosts.go.
func (fd *netFD) dgAfterRead(err error) {
	if err != nil && runtime.DGIsCopy && !fd.isConnected && (err == io.EOF || err == syscall.ECONNRESET) {
		runtime.DGNoteHangUp()
	}
}
