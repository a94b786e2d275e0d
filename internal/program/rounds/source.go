package rounds

import "embed"

// Source holds the file that is compiled into woven programs.
//
//go:embed rounds.go
var Source embed.FS
