//go:build !linux && !darwin

package progress

import "os"

// openTerminal returns nil: on this system nothing would restore the terminal after a kill.
func openTerminal(*os.File) terminal { return nil }
