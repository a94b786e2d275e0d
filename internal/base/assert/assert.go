// Package assert turns on checks of invariants in this module's own tests, and in no other program.
//
//	state := fsm.New(fsm.Config{Violated: assert.InOwnTests()})
//
// It asks the build information rather than a flag, so that no test and no child process of one can forget the checks.
package assert

import (
	"runtime/debug"
	"strings"
)

const module = "github.com/distgear/distgear"

// InOwnTests returns a function that ends the process with an error, or nil if the process is no test of this module.
func InOwnTests() func(error) {
	info, ok := debug.ReadBuildInfo()
	if !ok || !strings.HasPrefix(info.Path, module) || !strings.HasSuffix(info.Path, ".test") {
		return nil
	}

	// The caller's goroutine may recover from a panic, and the test would pass.
	return func(err error) {
		go panic(err)
		select {}
	}
}
