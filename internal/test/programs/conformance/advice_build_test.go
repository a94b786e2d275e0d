//go:build linux && (amd64 || arm64)

package conformance

import (
	"archive/zip"
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"testing/fstest"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A root in the module cache needs no remedy.
func TestAdvice_ForTheGoCommand(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	const (
		tallyMod    = "module example.com/tally\ngo 1.25\n"
		tallySource = "package tally\nimport \"sync/atomic\"\nvar Hits atomic.Int64\n"
		scene       = `-- go.mod --
module advice
go 1.25.0
require example.com/tally v1.0.0
-- distgear.yaml --
roots: tally.Hits
-- tally.go --
package main
import (
	"example.com/tally"
)
func init() { scenes["tally"] = scene{answer: func(_, _ string) any { return tally.Hits.Add(1) }} }
`
	)

	// The module comes from a folder that stands for a proxy.
	var packed bytes.Buffer
	packer, proxy := zip.NewWriter(&packed), t.TempDir()
	for name, text := range map[string]string{"go.mod": tallyMod, "tally.go": tallySource} {
		file, err := packer.Create("example.com/tally@v1.0.0/" + name)
		must(t, err)
		_, err = io.WriteString(file, text)
		must(t, err)
	}
	must(t, packer.Close())
	must(t, os.CopyFS(proxy, fstest.MapFS{
		"example.com/tally/@v/v1.0.0.mod": {Data: []byte(tallyMod)},
		"example.com/tally/@v/v1.0.0.zip": {Data: packed.Bytes()},
	}))
	t.Setenv("GOPROXY", "file://"+proxy)
	t.Setenv("GOSUMDB", "off")
	t.Setenv("GOFLAGS", "-modcacherw")
	t.Setenv("GOMODCACHE", filepath.Join(t.TempDir(), "modules"))

	dir := writeScenes(t, nil, false)
	must(t, os.RemoveAll(filepath.Join(dir, "go.mod")))
	must(t, os.RemoveAll(filepath.Join(dir, "distgear.yaml")))
	must(t, txtar.Write(txtar.Parse([]byte(scene)), dir))
	runGo := func(args ...string) {
		cmd := exec.CommandContext(t.Context(), "go", args...)
		cmd.Dir, cmd.Stderr = dir, t.Output()
		must(t, cmd.Run())
	}
	runGo("mod", "tidy")

	tr := &trial{adviceCase: adviceCase{scene: "tally"}, keys: parseKeys("roots: tally.Hits"), hub: copiedServer{}.withNewState(t)}
	tr.playScript(t, buildCopies(t, dir), countsTogether)
}
