package launch

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

func TestOpenDatabases(t *testing.T) {
	const sqlite = "SQLite format 3\x00 and its pages"
	flock := func(how int) func(*os.File) error {
		return func(f *os.File) error { return syscall.Flock(int(f.Fd()), how) }
	}
	fcntl := func(kind int16) func(*os.File) error {
		return func(f *os.File) error {
			return syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: kind})
		}
	}
	nothing := func(*os.File) error { return nil }
	inheritedLock := func(f *os.File) error {
		if _, _, errno := syscall.Syscall(syscall.SYS_FCNTL, f.Fd(), syscall.F_SETFD, 0); errno != 0 {
			return errno
		}
		return flock(syscall.LOCK_EX)(f)
	}

	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []struct {
		name, content string
		flag          int
		use           func(*os.File) error
	}{
		{"bolt", "", os.O_RDWR, flock(syscall.LOCK_EX)},
		{"pebble", "", os.O_WRONLY, fcntl(syscall.F_WRLCK)},
		{"badger", "", os.O_RDONLY, flock(syscall.LOCK_EX)},
		{"sqlite", sqlite, os.O_RDWR, nothing},
		{"wal-shm", "", os.O_RDWR, fcntl(syscall.F_RDLCK)},

		{"log", "a line that is long enough\n", os.O_RDWR, nothing},
		{"bolt for reading", "", os.O_RDONLY, flock(syscall.LOCK_SH)},
		{"sqlite for reading", sqlite, os.O_RDONLY, nothing},
		{"lock of the flock command", "", os.O_RDONLY, inheritedLock},
		{"temporary", sqlite, os.O_RDWR, func(f *os.File) error { return os.Remove(f.Name()) }},
	} {
		path := filepath.Join(dir, file.name)
		if err := os.WriteFile(path, []byte(file.content), 0o600); err != nil {
			t.Fatal(err)
		}
		opened, err := os.OpenFile(path, file.flag, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = opened.Close() })
		if err := file.use(opened); err != nil {
			t.Fatal(err)
		}
	}

	var got []string
	for _, path := range openDatabases(os.Getpid()) {
		if name, found := strings.CutPrefix(path, dir+"/"); found {
			got = append(got, name)
		}
	}
	if slices.Sort(got); !slices.Equal(got, []string{"badger", "bolt", "pebble", "sqlite", "wal"}) {
		t.Errorf("found %q", got)
	}
}
