package sysrand

import _ "unsafe" // for go:linkname

// In Go 1.25, crypto/rand reads from here without package drbg, which has the same hook for its own generator.
//
//go:linkname dgNoteDraw internal/distgear/copies.NoteDraw
//go:noescape
func dgNoteDraw(drawn []byte)
