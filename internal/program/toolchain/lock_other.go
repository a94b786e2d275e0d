//go:build !linux && !darwin

package toolchain

import (
	"context"
	"errors"
)

// lockFile is never reached: Prepare refuses other systems first.
func lockFile(context.Context, string) (unlock func(), err error) { return nil, errors.ErrUnsupported }
