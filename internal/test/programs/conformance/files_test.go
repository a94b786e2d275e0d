//go:build linux && (amd64 || arm64)

package conformance

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/distgear/distgear/internal/program/host"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// An apartRun has its two members started by another launcher than home, in a folder of their own.
// They stand for another machine: a relative path that they used themselves would lead there.
type apartRun struct {
	*run
	homeDir, memberDir string
	memberName         string
	lateMembers        int // these start at the first output

	homeAttached chan struct{}
	toMembers    atomic.Int64 // bytes
}

func newApartRun(t *testing.T, binary string, args ...string) *apartRun {
	r := &apartRun{run: drawRun(t, binary, testkit.Seed(t), *from), homeDir: t.TempDir(), memberDir: t.TempDir(), homeAttached: make(chan struct{})}
	r.Args, r.Processes, r.Modes = args, 3, nil
	r.spreadAll()
	return r
}

// Attach implements launch.Hub.
func (r *apartRun) Attach(_ context.Context, conn net.Conn) (launch.Link, error) {
	select {
	case <-r.homeAttached:
		return r.host.Attach(countingConn{conn, &r.toMembers}), nil
	default:
		defer close(r.homeAttached)
		return r.host.Attach(conn), nil
	}
}

type countingConn struct {
	net.Conn
	written *atomic.Int64
}

func (c countingConn) Write(b []byte) (int, error) {
	c.written.Add(int64(len(b)))
	return c.Conn.Write(b)
}

func (r *apartRun) execute() {
	r.t.Helper()
	r.host = host.New()
	defer r.host.Close()
	ctx, cancel := context.WithTimeout(r.t.Context(), 10*r.patience)
	defer cancel()

	printed, early := make(chan struct{}), r.Processes-1-r.lateMembers
	home := r.Options
	home.Hub, home.Env = r, append(os.Environ(), r.Env...)
	members := home
	members.ProcessName = r.memberName
	home.Dir, home.Processes, home.Members, home.Stderr = r.homeDir, 1, early, &r.stderr
	home.Stdout = io.MultiWriter(&r.stdout, onWrite(sync.OnceFunc(func() { close(printed) })))
	members.Dir, members.Local = r.memberDir, nil

	var started sync.WaitGroup
	startMembers := func(count int, after chan struct{}) {
		members := members
		members.Processes = count
		started.Go(func() {
			select {
			case <-after:
				_, _ = launch.Run(ctx, members) // home reports what becomes of them
			case <-ctx.Done():
			}
		})
	}
	startMembers(early, r.homeAttached)
	if r.lateMembers > 0 {
		startMembers(r.lateMembers, printed)
	}

	var err error
	r.exit, err = launch.Run(ctx, home)
	cancel()
	started.Wait()
	if err != nil {
		r.fatalf("%v", err)
	}
}

// wantMemberFiles checks what the members have left in their own folder.
func (r *apartRun) wantMemberFiles(want string) {
	r.t.Helper()
	var found []string
	must(r.t, filepath.WalkDir(r.memberDir, func(path string, _ os.DirEntry, err error) error {
		found = append(found, strings.TrimPrefix(path, r.memberDir))
		return err
	}))
	if got := strings.Join(found[1:], " "); got != want {
		r.fatalf("the members' folder holds %q, want %q", got, want)
	}
}

func buildProbe(t *testing.T, kind buildKind, name string) string {
	return filepath.Join(build(t, kind, probes, name), name)
}

// A program that uses files in members prints what the ordinary toolchain makes it print.
func TestFiles_AreHomes(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	binary, reference := buildProbe(t, woven, "files"), buildProbe(t, plain, "files")
	for _, use := range []string{"paths", "descriptors", "changes", "changes at offsets", "positions", "commands"} {
		t.Run(use, func(t *testing.T) {
			want := drawRun(t, reference, testkit.Seed(t), *from)
			alone(want)
			want.Args = []string{use, "alone"}
			want.execute()
			want.wantExit(0)

			r := newApartRun(t, binary, use)
			r.Modes = []string{protocol.ModeVerify}
			r.execute()
			r.wantExit(0)
			r.wantStdout(want.stdout.String())
			r.wantMemberFiles("")
		})
	}
}

func TestFiles_CrossTheNetworkOnce(t *testing.T) {
	content := make([]byte, 6<<20+1)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)

	r := newApartRun(t, buildProbe(t, woven, "files"), "readers")
	must(t, os.WriteFile(filepath.Join(r.homeDir, "data"), content, 0o600))
	r.execute()
	r.wantExit(0)
	r.wantStdout(strings.Repeat(fmt.Sprintln(crc32.ChecksumIEEE(content)), 8))

	// The count is that of both members, so the one that does not read gets nothing of the file.
	sent := int(r.toMembers.Load())
	t.Logf("%d bytes for a file of %d", sent, len(content))
	if sent < len(content) || sent > len(content)*5/4 {
		t.Errorf("the members were sent %d bytes for a file of %d", sent, len(content))
	}
}

// Members that share home's files keep the position in one of them right too.
func TestFiles_HaveOnePosition(t *testing.T) {
	want := drawRun(t, buildProbe(t, plain, "files"), testkit.Seed(t), *from)
	alone(want)
	want.Args = []string{"positions", "alone"}
	want.execute()
	want.wantExit(0)

	r := newApartRun(t, buildProbe(t, woven, "files"), "positions").run
	r.Modes = []string{protocol.ModeVerify, protocol.ModeRace}
	r.execute()
	r.wantOutcome(outcome{stdout: want.stdout.String()})
}

// A member that reads home's open file in small pieces does not make a call for each.
func TestFiles_AreScannedInLargePieces(t *testing.T) {
	const line, lines = "fifteen letters\n", 1 << 19
	r := newApartRun(t, buildProbe(t, woven, "files"), "scanned")
	must(t, os.WriteFile(filepath.Join(r.homeDir, "data"), []byte(strings.Repeat(line, lines)), 0o600))
	r.execute()
	r.wantOutcome(outcome{stdout: fmt.Sprintf("%d\n%d\n", crc32.ChecksumIEEE([]byte(strings.Repeat(line[:15], lines))), len(line)*lines)})

	frames, sent := r.host.Traffic().In.Frames, r.toMembers.Load()
	t.Logf("%d frames and %d bytes", frames, sent)
	if frames > 2048/4 || sent > 10<<20 {
		t.Errorf("2048 reads of 8 MiB in all take %d frames and %d bytes", frames, sent)
	}
}

func TestFiles_LargerThanTheCache(t *testing.T) {
	content := make([]byte, 5<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)

	r := newApartRun(t, buildProbe(t, woven, "files"), "readers")
	r.Memory = launch.MinMemory // the cache has a tenth of it
	must(t, os.WriteFile(filepath.Join(r.homeDir, "data"), content, 0o600))
	r.execute()
	r.wantExit(0)
	r.wantStdout(strings.Repeat(fmt.Sprintln(crc32.ChecksumIEEE(content)), 8))
}

func TestFiles_LocalFolders(t *testing.T) {
	r := newApartRun(t, buildProbe(t, woven, "files"), "local")
	r.Local = []string{"./scratch/"}
	r.execute()
	r.wantExit(0)
	r.wantStdout("rename scratch/note note: invalid cross-device link\nmember's\ntrue\nhome's member's\n")
	r.wantMemberFiles("/scratch /scratch/note")
}

// With its working directory local, a member has its own files and can do everything with them.
func TestFiles_LocalWorkingDirectory(t *testing.T) {
	r := newApartRun(t, buildProbe(t, woven, "files"), "mmap")
	r.Local = []string{"."}
	r.execute()
	r.wantExit(0)
	r.wantStdout("text false\n")
	r.wantMemberFiles("/data")
}

func TestFiles_ReadingIsNoEffect(t *testing.T) {
	binary := buildProbe(t, woven, "files")
	for _, test := range []struct {
		use, stdout, stderr string
		exit                int
	}{
		{"restarted", "text true\n", "^$", 0},
		{"reader killed", "text\n", "^$", 0},
		{"writer killed", "", "was lost, and with it goroutines that cannot start again", protocol.ExitFatal},
	} {
		r := newApartRun(t, binary, test.use)
		r.Survive = launch.SurviveOff
		r.execute()
		r.wantExit(test.exit)
		r.wantStdout(test.stdout)
		r.wantStderr(test.stderr)
	}
}

func TestFiles_RefusesWhatHomeCannotDo(t *testing.T) {
	binary := buildProbe(t, woven, "files")
	for use, what := range map[string]string{
		"mmap": "the system call mmap", "inotify": "the system call inotify_add_watch", "bind": "the system call bind", "ForkExec": "a child process",
	} {
		r := newApartRun(t, binary, use)
		r.Survive = launch.SurviveOff // or the goroutine would go on at home
		r.execute()
		r.wantExit(protocol.ExitFatal)
		r.wantStderr(`\(main.go:\d+\) uses ` + what + `.* keep this goroutine at home`)
		r.wantMemberFiles("")
	}
}

// What a program changes about its process holds in all, whoever has started them, or is refused.
func TestProcess_ChangesHoldEverywhere(t *testing.T) {
	binary := buildProbe(t, woven, "process")
	for _, test := range []struct {
		change, stdout, stderr string
		exit                   int
	}{
		{"umask", "0022\n22\n0077\n77\n0007\n0027\n", "^$", 0},
		{"limits", "<nil>\n200\n<nil>\n100\ninvalid argument\n100\n<nil>\n250\n", "^$", 0},
		{"users", "true\n", "^$", 0},
		{"AllThreadsSyscall", "", `main.go:\d+\) calls syscall.AllThreadsSyscall`, protocol.ExitFatal},
		{"Exec", "\n", `main.go:\d+\) uses syscall.Exec`, protocol.ExitFatal},
		{"dup3", "\n", `main.go:\d+\) uses the system call dup3`, protocol.ExitFatal},
	} {
		t.Run(test.change, func(t *testing.T) {
			apart, together := newApartRun(t, binary, test.change), newApartRun(t, binary, test.change).run
			if test.change == "Exec" || test.change == "dup3" {
				apart.Survive, together.Survive = launch.SurviveOff, launch.SurviveOff // or the goroutine would go on at home
			}
			apart.execute()
			together.execute()
			for _, r := range []*run{apart.run, together} {
				r.wantExit(test.exit)
				r.wantStdout(test.stdout)
				r.wantStderr(test.stderr)
			}
		})
	}
}

func TestUnusedMembers_AreReported(t *testing.T) {
	binary := buildProbe(t, woven, "process")
	for _, test := range []struct{ home, spread, stderr string }{
		{"", "", `^distgear: no member has had any work: home had processors for all goroutines of .*steps.go:\d+.*\n$`},
		{"all", "", `^distgear: no member has had any work: .* stays at home: the configuration says so\n$`},
		{"", "all", `^$`},
	} {
		r := newApartRun(t, binary, "unused")
		r.Modes, r.Home, r.Spread = []string{protocol.ModeUnused}, strings.Fields(test.home), strings.Fields(test.spread)
		r.execute()
		r.wantExit(0)
		r.wantStderr(test.stderr)
	}
}

// The number of one of home's descriptors means nothing in a member, so a goroutine that uses it there goes home.
func TestFiles_NumbersOfDescriptors(t *testing.T) {
	t.Parallel()
	binary := buildProbe(t, woven, "numbers")
	for scene, atHome := range map[string]string{
		"beside own files": "true", "high": "true", "raw": "true", "wrapped": "true", "socket": "true", "own": "false", "chosen": "false",
	} {
		t.Run(scene, func(t *testing.T) {
			want := `"text", at home: ` + atHome + "\n"
			repeat(t, binary, 1, func(r *run) {
				r.Args, r.Spread = []string{scene, t.TempDir()}, []string{"main.worker"}
				r.execute()
				r.wantExit(0)
				r.wantStdout(want)
			})

			r := newApartRun(t, binary, scene, t.TempDir())
			r.execute()
			r.wantExit(0)
			r.wantStdout(want)
		})
	}
}

func TestFiles_NumbersThatMayCollideAreReported(t *testing.T) {
	t.Parallel()
	repeat(t, buildProbe(t, woven, "numbers"), 1, func(r *run) {
		r.Args, r.Spread = []string{"late", t.TempDir()}, []string{"main.opener"}
		r.execute()
		r.wantExit(0)
		r.wantStderr("the same numbers may name other files at home")
	})
}

// The number of one member's descriptor names no file in another member, or at home.
func TestFiles_MembersHaveDifferentNumbers(t *testing.T) {
	t.Parallel()
	repeat(t, buildProbe(t, woven, "numbers"), 1, func(r *run) {
		r.Args, r.Processes, r.Spread = []string{"between members", t.TempDir()}, 3, []string{"main.opener"}
		r.execute()
		r.wantExit(0)
		r.wantStdout("differ: true, open at home: false\n")
	})
}
