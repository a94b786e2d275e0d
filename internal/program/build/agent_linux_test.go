package build

import (
	"archive/zip"
	"bytes"
	"debug/buildinfo"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/test/testkit"
)

// These tests obtain the agent of a tiny stand-in for DistGear, and for this machine, so that they can run it.

func standIn(prints string) map[string]string {
	return map[string]string{
		"go.mod":               "module " + modulePath + "\n\ngo 1.24\n",
		"cmd/distgear/main.go": "package main\nfunc main() { print(`" + prints + "`) }\n",
	}
}

// publishStandIns lets the go command find v1.0.0 and v1.1.0, which print their versions.
func publishStandIns(t *testing.T) {
	const folder = modulePath + "/@v/"
	files := map[string]string{}
	for _, version := range []string{"v1.0.0", "v1.1.0"} {
		var zipped bytes.Buffer
		w := zip.NewWriter(&zipped)
		for name, text := range standIn(version) {
			file, _ := w.Create(modulePath + "@" + version + "/" + name) // a buffer cannot fail
			_, _ = io.WriteString(file, text)
		}
		_ = w.Close()
		files[folder+version+".zip"], files[folder+version+".mod"] = zipped.String(), standIn(version)["go.mod"]
		files[folder+version+".info"] = `{"Version": "` + version + `"}`
		files[folder+"list"] += version + "\n"
	}
	useProxy(t, files)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newBuilder(t *testing.T, arch string) *Builder {
	b, err := New(t.Context(), Config{Dir: t.TempDir(), Arch: arch, Stdout: t.Output(), Stderr: t.Output()})
	must(t, err)
	t.Cleanup(b.Close)
	return b
}

// newAgentBuilder returns a Builder whose cache has no agent.
func newAgentBuilder(t *testing.T) *Builder {
	b := newBuilder(t, runtime.GOARCH)
	b.toolchain.Cache = b.work.Name()
	return b
}

func install(t *testing.T, arch, version string) origin {
	path, err := newBuilder(t, arch).Executable(t.Context(), Plain, []string{commandPath + "@" + version})
	must(t, err)
	info, err := buildinfo.ReadFile(path)
	must(t, err)
	return newOrigin(path, info, modulePath)
}

func wantAgent(t *testing.T, b *Builder, self origin, prints string) {
	t.Helper()
	path, err := b.crossAgent(t.Context(), self)
	must(t, err)
	if got, err := exec.CommandContext(t.Context(), path).CombinedOutput(); err != nil || string(got) != prints {
		t.Errorf("the agent prints %q (%v), want %q", got, err, prints)
	}
}

func wantNoAgent(t *testing.T, self origin, want string) {
	t.Helper()
	if _, err := newAgentBuilder(t).crossAgent(t.Context(), self); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestAgent_NativeIsThisExecutable(t *testing.T) {
	t.Setenv("GOOS", "windows")
	t.Setenv("GOARCH", "386")
	got, err := newBuilder(t, runtime.GOARCH).Agent(t.Context())
	must(t, err)
	want, err := ship.ReadAgent()
	must(t, err)
	if got.ID != want.ID {
		t.Errorf("got %v, want %v", got.ID, want.ID)
	}
}

func TestAgent_OfAnInstalledVersion(t *testing.T) {
	testkit.Long(t, "it compiles the runtime for another architecture")
	publishStandIns(t)
	self := install(t, "", "v1.0.0")
	wantAgent(t, newAgentBuilder(t), self, "v1.0.0")

	self.sum = "h1:other"
	wantNoAgent(t, self, "the source of v1.0.0 differs from that of this distgear: run `go install "+commandPath+"@v1.0.0` again")
	self.version = ""
	wantNoAgent(t, self, "records no exact version, and its source is not on this machine")
}

func TestAgent_OfAnArchive(t *testing.T) {
	testkit.Long(t, "it compiles the runtime for another architecture")
	publishStandIns(t)
	otherArch := map[string]string{"amd64": "arm64", "arm64": "amd64"}[runtime.GOARCH]
	same, later, foreign := install(t, "", "v1.0.0"), install(t, "", "v1.1.0"), install(t, otherArch, "v1.0.0")
	self := origin{executable: same.executable, version: same.version}
	wantAgent(t, newAgentBuilder(t), self, "v1.0.0")

	useProxy(t, nil)
	companion := self.companion(runtime.GOARCH)
	wantNoAgent(t, self, "copy distgear from the archive of v1.0.0 for linux/"+runtime.GOARCH+" to "+companion)

	for file, want := range map[string]string{
		later.executable: "is v1.1.0 for linux/" + runtime.GOARCH, foreign.executable: "is v1.0.0 for linux/" + otherArch, "/bin/sh": "as a distgear command",
	} {
		must(t, os.Symlink(file, companion))
		wantNoAgent(t, self, want+": replace it with distgear v1.0.0")
		must(t, os.Remove(companion))
	}
	must(t, os.Symlink(same.executable, companion))
	wantAgent(t, newAgentBuilder(t), self, "v1.0.0")
}

func TestAgent_OfAClone(t *testing.T) {
	clone := writeFiles(t, standIn("first"))
	git := exec.CommandContext(t.Context(), "sh", "-c", "git init -q && git -c user.name=a -c user.email=a@example.com commit -q --allow-empty -m a && git rev-parse HEAD")
	git.Dir = clone
	head, err := git.Output()
	must(t, err)

	self := origin{executable: writeFiles(t, map[string]string{"distgear": "first"}) + "/distgear", clone: clone, revision: "0123"}
	wantNoAgent(t, self, "this distgear is of commit 0123, and its clone is now at "+string(head[:12]))
	self.revision = strings.TrimSpace(string(head))
	b := newAgentBuilder(t)
	wantAgent(t, b, self, "first")

	// After an edit, only the cache has the right agent.
	const source = "cmd/distgear/main.go"
	edited := time.Now().Add(time.Minute)
	must(t, os.WriteFile(filepath.Join(clone, source), []byte(standIn("second")[source]), 0o600))
	must(t, os.Chtimes(filepath.Join(clone, source), edited, edited))
	wantAgent(t, b, self, "first")
	wantNoAgent(t, self, source+" has changed since this distgear was built: run `go install ./cmd/distgear` in "+clone)

	must(t, os.WriteFile(self.executable, []byte("second"), 0o600))
	must(t, os.Chtimes(self.executable, edited, edited))
	wantAgent(t, b, self, "second")
}

func TestNewOrigin(t *testing.T) {
	dir := writeFiles(t, standIn(""))
	for name, c := range map[string]struct {
		main       debug.Module
		compiledIn string
		want       origin
	}{
		"installed":     {debug.Module{Version: "v1.0.0", Sum: "h1:a"}, dir, origin{version: "v1.0.0", sum: "h1:a"}},
		"archive":       {debug.Module{Version: "v1.0.0"}, modulePath, origin{version: "v1.0.0"}},
		"changed clone": {debug.Module{Version: "v1.0.0+dirty"}, dir, origin{clone: dir}},
		"removed clone": {debug.Module{Version: "(devel)"}, dir + "/gone", origin{}},
		"replaced":      {debug.Module{Version: "v1.0.0", Replace: &debug.Module{}}, dir, origin{clone: dir}},
	} {
		c.main.Path = modulePath
		if got := newOrigin("", &debug.BuildInfo{Main: c.main}, c.compiledIn); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestKeepNewest(t *testing.T) {
	dir := writeFiles(t, map[string]string{"0": "", "1": "", "2": ""})
	for i, second := range []int64{100, 300, 200} {
		must(t, os.Chtimes(filepath.Join(dir, strconv.Itoa(i)), time.Time{}, time.Unix(second, 0)))
	}
	keepNewest(dir, 1)
	if left, _ := os.ReadDir(dir); len(left) != 1 || left[0].Name() != "1" {
		t.Errorf("left %v", left)
	}
}
