package gateway

// This file has the kinds of routes. Each row of the table of routes names one, so that no route is served before its
// author has said whether its answers have users' values.

import (
	"net/http"

	"github.com/distgear/distgear/internal/config/rights"
)

// An access says who may use a route, and what the audit keeps of that.
type access struct {
	right rights.Right
	audit auditing

	// isRoutine is set if programs use the route for their daily work. Only listed clients are audited then.
	isRoutine bool

	// view is what a client without rights.Look gets. Nil means that all admitted clients get the same.
	view *view
}

type auditing int

const (
	notAudited auditing = iota
	auditedAsRead
	auditedAsChange
)

// needs is a route that changes nothing, and that the audit leaves out.
func needs(right rights.Right) access { return access{right: right} }

// valueFree is a route whose answers and errors have only names, numbers and times, and never a user's value or key.
func valueFree() access { return needs(rights.Observe) }

// values is a route that shows values.
func values() access { return access{right: rights.Look, audit: auditedAsRead} }

// valuesOr is a route that shows values to some clients, and a view to the others.
func valuesOr(v *view) access { return access{right: rights.Observe, audit: auditedAsRead, view: v} }

// summary is a route that only quotes a value here and there. Consoles poll it on any page, so it is not audited.
func summary(v *view) access { return access{right: rights.Observe, view: v} }

// operating is a route that changes something, or that takes out a whole state. Each request is audited.
func operating() access { return access{right: rights.Operate, audit: auditedAsChange} }

// work is a route with which programs start work or change shared objects. A signal needs Operate because it can stand
// for an approval, and a task because it can run any action.
func work(right rights.Right) access {
	return access{right: right, audit: auditedAsChange, isRoutine: true}
}

// routine returns the same access for a route from which programs fetch their results.
func (a access) routine() access {
	a.isRoutine = true
	return a
}

// seesValues reports whether the client of a request may be shown users' values.
func seesValues(r *http.Request) bool { return visitOf(r).May(rights.Look) }
