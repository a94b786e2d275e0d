package launch

import (
	"context"
	"fmt"
	"net"
	"os"

	"github.com/distgear/distgear/internal/base/memlimit"
	"github.com/distgear/distgear/internal/program/host"
)

// InProcess is a Hub within this process. Run makes its own unless the caller attaches members too.
type InProcess struct{ *host.Host }

// NewInProcess returns a hub for the run with these options. The hub writes its messages to o.Stderr,
// from any goroutine. The caller must call Close.
func NewInProcess(o *Options) InProcess {
	h := host.New()
	h.SetMemory(hubMemory(memlimit.Read(os.DirFS("/")), o.Memory))
	if stderr := o.Stderr; stderr != nil {
		h.SetNotify(func(line string) { _, _ = fmt.Fprintln(stderr, "distgear:", line) })
	}
	return InProcess{h}
}

// hubMemory returns the bytes of a run's heap that the hub keeps in memory: a quarter of the machine's,
// and no more than the user allows a process. In all three, zero means no limit.
func hubMemory(ofMachine, ofProcess int64) int64 {
	if ofMachine == 0 || ofProcess != 0 && ofProcess < ofMachine/4 {
		return ofProcess
	}
	return ofMachine / 4
}

// Attach implements Hub.
func (h InProcess) Attach(_ context.Context, conn net.Conn) (Link, error) {
	return h.Host.Attach(conn), nil
}

// AfterHome returns a hub that calls then once, as soon as the first process has been attached. That
// is the moment from which members can join. An error of then is that of Attach.
func AfterHome(hub Hub, then func(ctx context.Context, home Link) error) Hub {
	return &afterHome{Hub: hub, then: then}
}

type afterHome struct {
	Hub

	then func(context.Context, Link) error // nil once it has been called
}

// Attach implements Hub.
func (h *afterHome) Attach(ctx context.Context, conn net.Conn) (Link, error) {
	link, err := h.Hub.Attach(ctx, conn)
	then := h.then
	if h.then = nil; err != nil || then == nil {
		return link, err
	}

	if err := then(ctx, link); err != nil {
		link.Lost()
		return nil, err
	}
	return link, nil
}
