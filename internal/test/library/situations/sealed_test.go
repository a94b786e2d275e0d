package situations

import (
	"bytes"
	"context"
	"encoding/base64"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/internal/test/testkit/must"
)

// Values that the server cannot read, as in Temporal's samples.
func TestEncryption(t *testing.T) {
	const diagnosis = "a-rather-private-diagnosis"
	var w world
	file := w.action("file")
	visit := &distgear.Event[string, string]{Name: "visit", Durable: true, On: func(ctx context.Context, r *distgear.Run, note string) (string, error) {
		return file.Run(ctx, r, distgear.Any(), note)
	}}

	dir := t.TempDir()
	c := geartest.StartCluster(t, geartest.Nodes{
		Count:    1,
		Handlers: func(*distgear.Node) []distgear.Handler { return []distgear.Handler{file, visit} },
		Configure: func(c *distgear.Config) {
			if c.Name == "hub" {
				c.Dir = dir
			} else {
				c.EncryptionKeys = base64.StdEncoding.EncodeToString(make([]byte, 32)) // `distgear keys new` makes a real one
			}
		},
	})
	wantResult(t, must.Raise(t, c.Node(c.Name(0)), visit, diagnosis, distgear.ID("visit-of-monday")), diagnosis)

	var disk []byte
	must.OK(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		b, _ := os.ReadFile(path) // the hub may have removed it meanwhile
		disk = append(disk, b...)
		return nil
	}))
	if hasID, hasValue := bytes.Contains(disk, []byte("visit-of-monday")), bytes.Contains(disk, []byte(diagnosis)); !hasID || hasValue {
		t.Errorf("the hub's disk has the run's ID: %v, and its value: %v", hasID, hasValue)
	}
}
