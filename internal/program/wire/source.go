package wire

import "embed"

// Source holds the files that are compiled into woven programs. This file is not among them.
//
//go:embed environment.go frame.go message.go values.go store.go usage.go
var Source embed.FS
