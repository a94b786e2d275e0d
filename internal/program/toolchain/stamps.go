package toolchain

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// stamps tell an installation of Go from one that was patched in place, under the same version. The
// woven GOROOT is a copy, and would otherwise keep the fault that the patch has mended.
type stamps struct{ tools, library string }

func readStamps(root string) stamps {
	return stamps{
		tools:   stamp(filepath.Join(root, "bin"), filepath.Join(root, "pkg", "tool")),
		library: stamp(filepath.Join(root, "src")),
	}
}

// stamp digests the names, sizes and times of the files that builds use. Reading their contents
// would take a second at every command.
func stamp(dirs ...string) string {
	hash := sha256.New()
	for _, dir := range dirs {
		// A folder that cannot be read fails the copy too, which then names it.
		_ = fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir() && (name == "cmd" || entry.Name() == "testdata"):
				return fs.SkipDir
			case !entry.IsDir() && !strings.HasSuffix(name, "_test.go"):
				if info, statErr := os.Stat(filepath.Join(dir, name)); statErr == nil {
					_, _ = fmt.Fprintln(hash, name, info.Size(), info.ModTime().UnixNano())
				}
			}
			return nil
		})
	}
	return hex.EncodeToString(hash.Sum(nil)[:3])
}
