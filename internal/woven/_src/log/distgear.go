package log

// After slog.SetDefault, this package hands its lines to a handler, under its own mutex. That mutex would visit one
// process after the other, although the handler has a mutex of its own.

import (
	"internal/distgear/member"
	"io"
	"unsafe"
)

// DGIsSafeHandler is set by package slog. It reports whether a writer needs no mutex around it.
var DGIsSafeHandler func(io.Writer) bool

// dgSafeHandler returns the logger's writer if the caller may use that without the logger's mutex, and otherwise nil.
func (l *Logger) dgSafeHandler() (handler io.Writer) {
	if DGIsSafeHandler == nil {
		return nil
	}

	member.ReadUnlocked(unsafe.Pointer(&l.outMu), func() { handler = l.out })
	if handler == nil || !DGIsSafeHandler(handler) {
		return nil
	}
	return handler
}
