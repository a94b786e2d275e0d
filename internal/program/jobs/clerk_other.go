//go:build !linux

package jobs

import (
	"context"
	"errors"
	"io"

	"github.com/distgear/distgear/internal/hub/ship"
)

// Serve fails: the host of a job needs Linux.
func Serve(context.Context, io.Reader, io.Writer, ship.Cache) error { return errors.ErrUnsupported }

// Keep fails as Serve does.
func Keep(context.Context, io.Reader, io.Writer, string, RunFunc) error { return errors.ErrUnsupported }
