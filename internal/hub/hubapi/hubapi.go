// Package hubapi gives a node what it needs of the hub in its own process, without making that part of
// the public API.
package hubapi

import (
	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/net/broker"
)

// Hub is a running hub.
type Hub interface {
	// Server returns the embedded NATS server, or nil if the hub uses an external one.
	Server() *broker.Server

	// AuditUploads makes the hub call record before it passes a program to workers. It replaces an
	// earlier function.
	AuditUploads(record func(pool.Upload))
}

// A Handle leads to a Hub. The public hub.Hub embeds one, and exports nothing by that.
type Handle struct{ hub Hub }

// NewHandle returns a handle on h.
func NewHandle(h Hub) Handle { return Handle{h} }

func (h *Handle) target() Hub { return h.hub }

// Of returns the Hub of a *hub.Hub.
func Of(h interface{ target() Hub }) Hub { return h.target() }
