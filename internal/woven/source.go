// Package woven holds the source of all that runs inside a woven process. Package toolchain adds it
// to a copy of the user's Go; docs/internals/runtime.md explains how it works.
//
// There are three kinds of source:
//
//   - _src is laid out like GOROOT/src. It has the files that are added to Go's compiler, runtime and
//     library, and the packages of the upper half, member and copies. They compile only within the
//     woven GOROOT.
//   - The other folders are ordinary pure packages with unit tests. They are copied to
//     GOROOT/src/internal/distgear, and lie below package sync there. They may import each other. Package asm
//     goes into the assembler.
//   - _stub has the one file that is added to the runtime of a bundle's plain part.
//
// Nothing here imports another part of DistGear.
package woven

import (
	"bytes"
	"embed"
	"io/fs"
	"path"
	"strings"
)

//go:embed all:_src
var added embed.FS

// The files are named one by one, because a pattern would embed the tests too.
//
//go:embed protocol/activity.go protocol/changes.go protocol/chunks.go protocol/copies.go protocol/records.go protocol/environment.go protocol/frame.go protocol/message.go protocol/names.go protocol/queue.go protocol/store.go protocol/survival.go protocol/usage.go protocol/values.go
//go:embed protocol/duties.go protocol/lazy_maps.go protocol/pauses.go protocol/long_locks.go protocol/looks.go protocol/roles.go protocol/statistics.go
//go:embed asm/distgear_bounds.go asm/distgear_decode.go asm/distgear_origins.go asm/distgear_verdict.go
//go:embed catalogue/catalogue.go catalogue/dropped.go catalogue/entries.go catalogue/form.go catalogue/gaps.go catalogue/names.go catalogue/rules.go
//go:embed catalogue/constants.go catalogue/hiding.go catalogue/notes.go catalogue/sites.go catalogue/widths.go
//go:embed placement/packages.go commands/line.go commands/machines.go commands/script.go commands/transcript.go protocol/machines.go
//go:embed keyfilter/keyfilter.go masks/masks.go narrow/narrow.go pathmap/pathmap.go readahead/readahead.go
//go:embed pacer/collections.go pacer/evictions.go pacer/gathering.go pacer/share.go pacer/sweeps.go
//go:embed placement/account.go placement/governor.go placement/measurement.go placement/names.go placement/placement.go placement/running.go placement/site.go placement/statement.go
//go:embed placement/costs.go placement/credit.go placement/debts.go placement/results.go placement/vacancy.go placement/hindrance.go placement/losses.go placement/permits.go
//go:embed meter/choice.go meter/meter.go protocol/progress.go
//go:embed resources/libraries.go resources/resources.go spine/defaults.go spine/spine.go
//go:embed protocol/guesses.go together/sweep.go together/together.go
//go:embed tenure/bundles.go tenure/bursts.go tenure/sum.go tenure/tenure.go tenure/trips.go
var copied embed.FS

//go:embed _stub/stub.go
var stub string

// Files returns the content of the files that are added to Go, by their paths beneath GOROOT/src.
func Files() map[string][]byte {
	files := map[string][]byte{}
	eachFile(added, func(name string, text []byte) { files[strings.TrimPrefix(name, "_src/")] = text })
	eachFile(copied, func(name string, text []byte) { files[placeOfCopy(name)] = redirectImports(text) })
	return files
}

// redirectImports lets the copy of an ordinary package import the copies of the others.
func redirectImports(text []byte) []byte {
	return bytes.ReplaceAll(text, []byte(`"github.com/distgear/distgear/internal/woven/`), []byte(`"internal/distgear/`))
}

// placeOfCopy returns the path beneath GOROOT/src for a file of an ordinary package.
func placeOfCopy(name string) string {
	if path.Dir(name) == "asm" {
		return path.Join("cmd/asm/internal", name)
	}
	return path.Join("internal/distgear", name)
}

// Stub returns the file that is added to package runtime in the plain part of a bundle.
func Stub() string { return stub }

func eachFile(source embed.FS, visit func(name string, text []byte)) {
	_ = fs.WalkDir(source, ".", func(name string, _ fs.DirEntry, _ error) error {
		if text, err := source.ReadFile(name); err == nil { // fails for folders only
			visit(name, text)
		}
		return nil
	})
}
