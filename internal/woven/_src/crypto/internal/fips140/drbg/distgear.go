package drbg

import (
	"runtime"
	_ "unsafe" // for go:linkname
)

func dgOnlyThisProcess(function string) { runtime.DGOnlyThisProcess(function) }

// The go command does not let this package import package member.
//
//go:linkname dgNoteDraw internal/distgear/copies.NoteDraw
//go:noescape
func dgNoteDraw(drawn []byte)
