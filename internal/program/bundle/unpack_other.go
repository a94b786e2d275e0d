//go:build !linux

package bundle

import "errors"

// Unpack fails: bundles run on Linux only.
func Unpack(int) (*Unpacked, error) { return nil, errors.ErrUnsupported }
