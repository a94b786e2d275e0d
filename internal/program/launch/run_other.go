//go:build !linux

package launch

import (
	"context"
	"errors"
	"runtime"
)

// Run fails: woven programs need Linux.
func Run(context.Context, Options) (exit int, err error) {
	return 0, errors.New("programs run as several processes on Linux only, not on " + runtime.GOOS)
}

// RunCopies fails as Run does.
func RunCopies(ctx context.Context, o Options, _ Sharing) (int, error) { return Run(ctx, o) }

// RunCopy fails as Run does.
func RunCopy(ctx context.Context, o Options, _ Sharing) (int, error) { return Run(ctx, o) }
