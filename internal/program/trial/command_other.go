//go:build !linux

package trial

import (
	"context"
	"errors"

	"github.com/distgear/distgear/internal/program/launch"
)

// No copy starts on other systems, so a trial ends before it needs these.

func runCommand(context.Context, string, []string, *launch.Options) (int, error) {
	return 0, errors.ErrUnsupported
}

func killMarked(string) {}

func isExiting(int) bool { return false }
