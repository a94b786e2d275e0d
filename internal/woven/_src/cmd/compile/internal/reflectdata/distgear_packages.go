package reflectdata

// This file decides how the compiler treats a package of a woven program.

import (
	"strings"

	"cmd/compile/internal/base"
)

// DGBarriers reports whether the package that is being compiled reports its writes to the runtime.
func DGBarriers() bool {
	switch base.Ctxt.Pkgpath {
	case "internal/byteorder", "internal/chacha8rand", "internal/strconv":
		return true // parts of the runtime that also write the memory of programs
	case "runtime/cgo", "sync/atomic":
		return false
	}
	return !base.Flag.CompilingRuntime && !strings.HasPrefix(base.Ctxt.Pkgpath, "internal/distgear/")
}

// ofProgram reports whether the package is initialised once, at home, and has all its variables
// shared. Each process initialises the others: the standard library, and what examines the processor.
func ofProgram() bool {
	path := base.Ctxt.Pkgpath
	return !base.Flag.Std && path != "golang.org/x/sys/cpu" && !strings.HasPrefix(path, "github.com/klauspost/cpuid")
}

// sharedInLibrary lists the variables of the standard library that hold state of the program
// rather than of a process. An empty list stands for all variables of its package. An exported
// variable that the program assigns to is shared as well.
var sharedInLibrary = map[string][]string{
	"archive/zip":  {"compressors", "decompressors"},
	"crypto":       {"hashes"},
	"database/sql": {"driversMu", "drivers"},
	"encoding/gob": {},
	"expvar":       {},
	"flag":         {},
	"go/types":     {},
	"image":        {"formatsMu", "atomicFormats"},
	"log":          {},
	"log/slog":     {},
	"math/rand":    {"globalRandGenerator"},
	"mime":         {},
	"net/http":     {"DefaultClient", "defaultServeMux"},
	"os":           {"Args", "Stdin", "Stdout", "Stderr"},
	"syscall":      {"envLock", "env", "envs", "copyenv", "dgEnvironment"},
	"testing":      {},
	"time":         {"localLoc", "localOnce"},
	"uuid":         {},
}
