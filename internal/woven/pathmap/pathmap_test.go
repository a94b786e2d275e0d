package pathmap

import (
	"math/rand/v2"
	"path"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// newMap returns the Map of a member that was started in /srv/node, while home was in /home/app.
func newMap(directory string, local ...string) *Map {
	m := &Map{Directory: directory}
	for _, given := range local {
		m.AddLocal(given, "/home/app", "/srv/node")
	}
	return m
}

func TestLocate(t *testing.T) {
	for _, test := range []struct{ directory, base, path, name, here string }{
		// Home's files.
		{"/home/app", "", "data.txt", "/home/app/data.txt", ""},
		{"/home/app", "/var", "log/../x", "/var/x", ""},
		{"/home/app", "", "outer/x", "/home/app/outer/x", ""},
		{"/home/app", "", "out/../x", "/home/app/x", ""},
		{"/home/app", "", "/etc/passwd", "/etc/passwd", ""},
		{"/home/app", "", "/dev/shm/x", "/dev/shm/x", ""},
		{"/home/app", "", "/proc/self/fd/1", "/proc/self/fd/1", ""},

		// Paths that work as they stand.
		{"/home/app", "", "/proc/self/fd/10", "/proc/self/fd/10", "/proc/self/fd/10"},
		{"/home/app", "/var", "/etc/./hosts", "/etc/hosts", "/etc/./hosts"},
		{"/home/app", "", "/scratch/link/../x", "/scratch/x", "/scratch/link/../x"},
		{"/home/app", "", "/dev/shm/mine/x", "/dev/shm/mine/x", "/dev/shm/mine/x"},
		{"/home/app/out", "", "link/../x", "/home/app/out/x", "link/../x"},
		{"/home/app/out/sub", "", "../x", "/home/app/out/x", "../x"},

		// Paths that must be rewritten.
		{"/home/app", "", "out/x", "/home/app/out/x", "/srv/node/out/x"},
		{"/home/app", "", "out/x/", "/home/app/out/x", "/srv/node/out/x/"},
		{"/", "", "/home/app/out", "/home/app/out", "/srv/node/out"},
		{"/home/app/out", "/home/app/out/sub", "x", "/home/app/out/sub/x", "/srv/node/out/sub/x"},
		{"/", "/scratch/x", "", "/scratch/x", "/scratch/x"},
		{"/home/app/out", "", "../../app/out/x", "/home/app/out/x", "/srv/node/out/x"},
		{"/dev/shm", "", "../null", "/dev/null", "/dev/null"},
	} {
		name, here := newMap(test.directory, "out", "/scratch", "/dev/shm/mine").Locate(test.base, test.path)
		if name != test.name || here != test.here {
			t.Errorf("in %s, Locate(%q, %q) = %q, %q; want %q, %q", test.directory, test.base, test.path, name, here, test.name, test.here)
		}
	}
}

func TestPathOfAndNameOf(t *testing.T) {
	m := newMap("/", "out", "/scratch")
	for name, want := range map[string]string{
		"/home/app/out":   "/srv/node/out",
		"/home/app/out/x": "/srv/node/out/x",
		"/scratch/x":      "/scratch/x",
		"/sys/kernel":     "/sys/kernel",
		"/home/app":       "",
		"/system":         "",
	} {
		here, isOwn := m.PathOf(name)
		if here != want || isOwn != (want != "") {
			t.Errorf("PathOf(%q) = %q, %v; want %q", name, here, isOwn, want)
		}
		if isOwn && m.NameOf(here) != name {
			t.Errorf("NameOf(%q) = %q, want %q", here, m.NameOf(here), name)
		}
	}
}

// resolve returns the file that the kernel would find, if there were no links.
func resolve(directory, name string) string {
	if path.IsAbs(name) {
		return path.Clean(name)
	}
	return path.Join(directory, name)
}

// However a path is spelled, it has the name that package path gives it, and the path to use here
// leads to that name's file.
func TestLocate_LeadsToTheFileOfTheName(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }

	for range 20_000 {
		m := newMap(
			pick("/", "/home", "/home/app", "/home/app/out", "/home/app/out/x", "/dev", "/dev/shm"),
			pick(".", "out", "..", "/home/app/out", "/scratch"), pick(".", "out", "/", "/scratch"),
		)
		parts := make([]string, random.IntN(5))
		for i := range parts {
			parts[i] = pick("", ".", "..", "..", "home", "app", "out", "x", "dev", "shm")
		}
		spelled := strings.Join(parts, "/")

		name, here := m.Locate("", spelled)
		if want := resolve(m.Directory, spelled); name != want {
			t.Fatalf("in %s, the name of %q is %q, want %q", m.Directory, spelled, name, want)
		}

		// The process cannot enter a directory of home's, and stays where it was.
		entered, isOwn := m.PathOf(m.Directory)
		if !isOwn {
			entered = "/some/earlier/working/directory"
		}
		want, isOwn := m.PathOf(name)
		if isOwn != (here != "") || isOwn && resolve(entered, here) != want {
			t.Fatalf("in %s with %v, %q becomes %q, which is not %q", m.Directory, m.local, spelled, here, want)
		}
	}
}

func TestLocalFolders(t *testing.T) {
	m := newMap("/home/app", "out")
	for name, want := range map[string][2]bool{
		"/home/app/out":   {true, true},
		"/home/app/out/x": {true, false},
		"/home":           {false, true},
		"/home/app/outer": {false, false},
		"/proc":           {false, false},
	} {
		if got := [2]bool{m.IsLocal(name), m.HoldsLocal(name)}; got != want {
			t.Errorf("IsLocal and HoldsLocal of %s: %v, want %v", name, got, want)
		}
	}
}
