package launch

import (
	"context"
	"net"

	"github.com/distgear/distgear/internal/program/host"
)

// InProcess is a Hub within this process. Run makes its own unless the caller attaches members too.
type InProcess struct{ *host.Host }

// NewInProcess returns a hub for one run. The caller must call Close.
func NewInProcess() InProcess { return InProcess{host.New()} }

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
