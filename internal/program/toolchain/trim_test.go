//go:build linux && (amd64 || arm64)

package toolchain

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestPrepare_RemovesWhatIsLongUnused(t *testing.T) {
	base := filepath.Join(t.TempDir(), "a [cache]")
	t.Setenv(EnvCache, base)
	tools := find(t)
	former, busy, foreign := base+"/go1.25.0-0123abcd", base+"/go1.25.1-0123abcd", base+"/gopher"

	cases := []struct {
		path string
		days int // since the last use
		kept bool
	}{
		{tools.compilerDir(), 31, true},
		{tools.WovenRoot(), 31, true},
		{tools.compilerDir() + "/go-amd64-1", 31, false},
		{tools.compilerDir() + "/go-amd64-2", 29, true},
		{tools.Cache + "/woven-1", 31, false},
		{tools.Cache + "/woven-1/go-amd64-1", 31, false},
		{tools.Cache + "/woven-2", 29, true},
		{tools.Cache + "/plain-cache/trim.txt", 31, true},
		{former + "/woven-1", 31, false},
		{former + "/plain-cache/trim.txt", 31, false},
		{busy + "/woven-1", 31, true},
		{foreign + "/woven-1", 31, true},
	}
	for _, c := range cases {
		must(t, files{readyFile: nil}.writeTo(c.path))
		must(t, os.Symlink(foreign, filepath.Join(c.path, "link"))) // as to the user's GOROOT
	}
	for _, c := range cases {
		must(t, os.Chtimes(c.path, time.Time{}, time.Now().AddDate(0, 0, -c.days)))
	}
	for _, cache := range []string{tools.Cache, former, foreign} {
		must(t, files{"lock": nil}.writeTo(cache))
	}
	unlock, err := lockFile(t.Context(), busy+"/lock")
	must(t, err)
	defer unlock()

	must(t, tools.Prepare(t.Context(), nil))

	for _, c := range cases {
		if kept := exists(c.path) || exists(c.path+".old"); kept != c.kept {
			t.Errorf("%s: kept is %v", c.path, kept)
		}
	}
	for _, used := range []string{tools.compilerDir(), tools.WovenRoot()} {
		if changedBefore(used, time.Now().Add(-time.Hour)) {
			t.Errorf("the use of %s is not recorded", used)
		}
	}
}
