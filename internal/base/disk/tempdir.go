package disk

import (
	"os"
	"path/filepath"
)

// EnvTempDir names the variable that overrides TempDir.
const EnvTempDir = "DISTGEAR_PAGE_DIR"

// TempDir returns a folder for large temporary files. The system's folder comes last, because it
// is often in memory.
func TempDir() string {
	if dir := os.Getenv(EnvTempDir); dir != "" {
		return dir
	}

	dir := os.Getenv("DISTGEAR_CACHE")
	if cache, err := os.UserCacheDir(); err == nil && dir == "" {
		dir = filepath.Join(cache, "distgear")
	}
	if os.MkdirAll(dir, 0o700) == nil && writableDisk(dir) {
		return dir
	}
	if writableDisk("/var/tmp") {
		return "/var/tmp"
	}
	return os.TempDir()
}
