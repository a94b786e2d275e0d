package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestCoverage_FromSourceToReports(t *testing.T) {
	file := filepath.Join(t.TempDir(), "a.go")
	must(t, writeFile(file, []byte(`//go:build linux

package p

//go:nosplit
func abs(n int) int {
	if n < 0 {
		n = -n
		return n
	}
	return n
}
`), 0o600))

	text, blocks, err := instrument(t.Context(), file, addedDir+"/p/a.go", 7)
	must(t, err)
	wantText(t, "the source", string(text), `//go:build linux

package p; import dgsys "internal/runtime/sys"

//go:nosplit
func abs(n int) int {dgsys.DGMark(7);
	if n < 0 {dgsys.DGMark(9);
		n = -n
		return n
	}
	dgsys.DGMark(8);return n
}
`)

	marks := []byte{1, 1, 0}
	wantText(t, "the profile", profile(blocks, marks), `mode: set
./internal/woven/_src/p/a.go:7.2,7.11 1 1
./internal/woven/_src/p/a.go:11.2,11.10 1 1
./internal/woven/_src/p/a.go:8.3,10.1 2 0
`)
	wantText(t, "the summary", summary(blocks, marks), `reached  missed  statements
 50.0 %       2           4  p/a.go
 50.0 %       2           4  package p
 50.0 %       2           4  all
`)
}

func wantText(t *testing.T, what, got, want string) {
	t.Helper()
	if strings.TrimSpace(got) != strings.TrimSpace(want) {
		t.Errorf("%s is\n%s\nwant\n%s", what, got, want)
	}
}
