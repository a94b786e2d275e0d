package toolchain

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// keepUnused is how long a compiler, a woven GOROOT or a build cache is kept after its last use.
const keepUnused = 30 * 24 * time.Hour

// trimCache records that t is in use, and removes what other versions of DistGear and other
// releases of Go have not used for keepUnused. Failures cost only disk space and are not reported.
func (t *Toolchain) trimCache(ctx context.Context, now time.Time) {
	_ = os.Chtimes(t.compilerDir(), now, now)
	_ = os.Chtimes(t.WovenRoot(), now, now)

	// EnvCache may name a folder that holds other things too.
	for _, lock := range glob(filepath.Dir(t.Cache), "go*-"+strings.Repeat("[0-9a-f]", 8)+"/lock") {
		t.trimInstallation(ctx, filepath.Dir(lock), now.Add(-keepUnused))
	}
}

// trimInstallation trims the Cache of one installation of Go, unless a process is preparing there.
func (t *Toolchain) trimInstallation(ctx context.Context, cache string, cutoff time.Time) {
	noWait, cancel := context.WithCancel(ctx)
	cancel()
	unlock, err := lockFile(noWait, filepath.Join(cache, "lock"))
	if err != nil {
		return
	}
	defer unlock()

	// Compilers come first: removing a GOROOT changes the time of its compiler's folder.
	for _, pattern := range []string{"woven-*", "woven-*/go-*"} {
		for _, dir := range glob(cache, pattern) {
			if changedBefore(dir, cutoff) && dir != t.compilerDir() && dir != t.WovenRoot() {
				discard(dir)
			}
		}
	}

	// The go command trims a build cache that it uses, and rewrites this file daily when it does.
	if plain := filepath.Join(cache, "plain-cache"); cache != t.Cache && changedBefore(filepath.Join(plain, "trim.txt"), cutoff) {
		discard(plain)
	}
}

// discard removes a folder. It renames the folder first, so that an interruption leaves nothing
// that looks complete.
func discard(dir string) {
	discarded := dir + ".old"
	_ = os.Rename(dir, discarded)
	_ = os.RemoveAll(discarded)
}

// glob returns the paths beneath dir that match a pattern. The name of dir is taken literally.
func glob(dir, pattern string) []string {
	paths, _ := fs.Glob(os.DirFS(dir), pattern) // the patterns are valid
	for i, name := range paths {
		paths[i] = filepath.Join(dir, name)
	}
	return paths
}

func changedBefore(path string, cutoff time.Time) bool {
	info, err := os.Lstat(path)
	return err == nil && info.ModTime().Before(cutoff)
}
