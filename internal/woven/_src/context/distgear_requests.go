package context

// While all copies of a server serve and inherit work, the context of an HTTP request or a gRPC call ends with its copy.
// copies/request_contexts.go has the rules.

import (
	"internal/distgear/copies"
	"runtime"
	"unsafe"
)

// DGRequestKey is set by package net/http to a key that the context of each request has.
var DGRequestKey any

func init() {
	if runtime.DGIsCopy {
		copies.EndedContextOf, copies.LostValue = dgEndedContextOf, dgLostValue{}
	}
}

// A dgLostValue is what the state has in place of a framework's server or stream. Its name is stored.
type dgLostValue struct{}

func (c *valueCtx) Value(key any) any { return dgUnlessLost(c.ValueNative(key)) }

func value(c Context, key any) any { return dgUnlessLost(valueNative(c, key)) }

func dgUnlessLost(found any) any {
	if _, isLost := found.(dgLostValue); isLost {
		copies.WarnOfLostValue()
		return nil
	}
	return found
}

// dgParentOf returns nil unless this package has made a context that ends with its parent.
func dgParentOf(ctx Context) Context {
	switch c := ctx.(type) {
	case *valueCtx:
		return c.Context
	case *cancelCtx:
		return c.Context
	case *timerCtx:
		return c.Context
	}
	return nil
}

func dgIsOfRequest(ctx Context) bool {
	for ; ctx != nil; ctx = dgParentOf(ctx) {
		if c, hasValue := ctx.(*valueCtx); hasValue && (c.key == DGRequestKey || copies.IsKeyOfCall(c.key)) {
			return true
		}
	}
	return false
}

// dgHasLostClient reports whether a stored context is that of a request whose copy has ended without cancelling it.
func (c *cancelCtx) dgHasLostClient() bool {
	return dgIsOfRequest(c) && copies.IsOfEndedCopy(unsafe.Pointer(c)) && c.err.Load() == nil
}

// A dgEndedCtx is what the state has in place of the context of a request. Its name and its fields are stored.
type dgEndedCtx struct {
	backgroundCtx
	values []dgStoredValue // the innermost first
}

type dgStoredValue struct {
	key, value any
	isLost     bool
}

// dgEndedContextOf implements copies.EndedContextOf.
func dgEndedContextOf(variable unsafe.Pointer, mayStore func(value any) bool) unsafe.Pointer {
	ctx := *(*Context)(variable)
	if !dgIsOfRequest(ctx) {
		return nil
	}

	ended := new(dgEndedCtx)
	for ; ctx != nil; ctx = dgParentOf(ctx) {
		switch c, hasValue := ctx.(*valueCtx); {
		case !hasValue:
		case c.key != DGRequestKey && mayStore(c.val):
			ended.values = append(ended.values, dgStoredValue{key: c.key, value: c.val})
		default:
			ended.values = append(ended.values, dgStoredValue{key: c.key, isLost: true})
		}
	}

	replacement := Context(ended)
	return unsafe.Pointer(&replacement)
}

func (c *dgEndedCtx) Done() <-chan struct{} {
	copies.NoteUseOfEndedContext(unsafe.Pointer(c))
	return closedchan
}

func (c *dgEndedCtx) Err() error {
	copies.NoteUseOfEndedContext(unsafe.Pointer(c))
	return Canceled
}

func (c *dgEndedCtx) Value(key any) any {
	for _, v := range c.values {
		if v.key == key {
			if v.isLost {
				copies.WarnOfLostValue()
			}
			return dgUnlessLost(v.value)
		}
	}
	return nil
}
