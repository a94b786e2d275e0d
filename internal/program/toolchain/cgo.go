package toolchain

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// WarnOfCgo writes a line to w if Go switches cgo off because it builds for another platform, and the targets import
// packages with C files. Some of those compile without them and fail only when they run, as go-sqlite3 does.
//
// It leaves the faults of the targets to the build, and is silent if the user has set CGO_ENABLED.
func (t *Toolchain) WarnOfCgo(ctx context.Context, w io.Writer, flags, targets []string) {
	if !t.IsCross() || os.Getenv("CGO_ENABLED") != "" {
		return
	}
	if enabled, _ := t.Plain(ctx, "env", "CGO_ENABLED").Output(); strings.TrimSpace(string(enabled)) != "0" {
		return // as after `go env -w`
	}

	// Listing needs no C compiler. The standard library has Go in place of all its C.
	const format = `{{if and .CgoFiles (not .Standard)}}{{.ImportPath}}{{end}}`
	list := t.Plain(ctx, slices.Concat([]string{"list", "-e", "-deps", "-f", format}, flags, []string{"-pgo=off", "--"}, targets)...)
	list.Env = append(list.Env, "CGO_ENABLED=1")
	output, _ := list.Output()

	if packages := strings.Fields(string(output)); len(packages) > 0 {
		_, _ = fmt.Fprintf(w, "distgear: cgo is off for %s on this machine, which leaves out the C of %s: "+
			"set CGO_ENABLED=1, and for a build name a cross-compiler in CC; or set CGO_ENABLED=0 if that is intended\n", t.Platform(), strings.Join(packages, ", "))
	}
}
