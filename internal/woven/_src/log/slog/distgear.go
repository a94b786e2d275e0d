package slog

import (
	"io"
	"log"
)

func init() { log.DGIsSafeHandler = dgIsSafeHandler }

// dgIsSafeHandler accepts only the handlers of this package. All handlers should be safe for concurrent use, but a program
// that logs only through package log would never find out that its own is not.
func dgIsSafeHandler(w io.Writer) bool {
	bridge, isBridge := w.(*handlerWriter)
	if !isBridge {
		return false
	}

	switch bridge.h.(type) {
	case *TextHandler, *JSONHandler:
		return true
	}
	return false
}
