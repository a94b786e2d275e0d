package net

import "internal/distgear/witness"

// Package witness needs package syscall, which the rest of the upper half lies below. Every server has this package.
func init() { witness.Start() }
