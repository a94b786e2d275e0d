package jobs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/filetree"
	"github.com/distgear/distgear/internal/test/testkit"
)

// TestMain lets this executable be the agent, whose programs are shell scripts.
func TestMain(m *testing.M) {
	var err error
	switch ctx := context.Background(); append(os.Args, "")[1] {
	case "version":
	case ClerkCommand:
		err = Serve(ctx, os.Stdin, os.Stdout, ship.Cache{Dir: os.Args[2]})
	case KeeperCommand:
		err = Keep(ctx, os.Stdin, os.Stdout, os.Args[2], runScript)
	default:
		os.Exit(m.Run())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	syscall.Exit(0) // the race detector would linger for a second
}

type noHosts struct{ Members }

func (noHosts) AwaitStart() bool         { return true }
func (noHosts) Absent() map[string]error { return nil }

func runScript(_ context.Context, w *Work) int {
	cmd := exec.Command(w.Program, w.Command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = w.Stdin, w.Stdout, w.Stderr, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if w.Ready(noHosts{}) != nil || cmd.Start() != nil {
		return 3
	}
	w.Started(cmd.Process)
	_ = cmd.Wait()
	return cmd.ProcessState.ExitCode() & 0xff
}

// A site is this machine as the host of one test's jobs.
type site struct {
	Host

	t     *testing.T
	cache string
}

func newSite(t *testing.T) *site {
	t.Parallel()

	// The path is too long for the address of a socket, and must stay text in a script.
	root := filepath.Join(t.TempDir(), `it's "$(odd)" *`, strings.Repeat("long", 30))
	return &site{Host{Folder: root, Progress: &ship.Progress{To: io.Discard}}, t, t.TempDir()}
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) tryStart(script string, p Parcel) (Status, error) {
	self, err := os.Executable()
	s.must(err)
	p.Agent, p.Program = ship.New([]byte("#!/bin/sh\nexec '"+self+`' "$@"`)), ship.New([]byte("#!/bin/sh\n"+script))
	p.CacheDir, p.Command = s.cache, append([]string{"app"}, p.Command...)
	if p.Inputs == nil {
		p.Inputs = &filetree.Tree{}
	}

	starter, err := s.Dial(s.t.Context(), true)
	s.must(err)
	defer starter.Close()
	f := &Follower{Host: s.Host, Stdout: io.Discard, Stderr: io.Discard}
	if err = starter.Start(s.t.Context(), &p, f); err == nil {
		s.t.Cleanup(func() { _, _ = s.Stop(context.Background(), f.Status.Name, 0) })
	}
	return f.Status, err
}

func (s *site) start(script string, p Parcel) Status {
	s.t.Helper()
	status, err := s.tryStart(script, p)
	s.must(err)
	return status
}

// follow returns a job's standard output, and checks how the job ends.
func (s *site) follow(name string, want State, exit int) string {
	s.t.Helper()
	var stdout strings.Builder
	f := &Follower{Host: s.Host, Status: Status{Name: name}, Stdout: &stdout, Stderr: io.Discard}
	s.must(f.Follow(s.t.Context()))
	if got := f.Status; got.State != want || (got.Exit == nil) != (want == Lost || want == Unknown) || got.Exit != nil && *got.Exit != exit {
		s.t.Errorf("the job ends as %+v, want %s with code %d", got.Condition, want, exit)
	}
	return stdout.String()
}

// awaitPID returns the number that a job has printed.
func (s *site) awaitPID(job Status) (pid int) {
	testkit.Eventually(s.t, "the job prints a number", func() bool {
		output, _ := os.ReadFile(filepath.Join(job.Folder, "stdout"))
		pid, _ = strconv.Atoi(strings.TrimSpace(string(output)))
		return pid > 0
	})
	return pid
}

func (s *site) expectError(err error, text string) {
	s.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		s.t.Errorf("the error is %v, want %q", err, text)
	}
}

const untilTold = "until [ -e go-on ]; do sleep 0.05; done\n"

func TestJob_KeepsOutputAndExitCodeWithoutTheCache(t *testing.T) {
	s := newSite(t)
	spec := Spec{Command: []string{`a "b'`, "$(x)\n\xff", ""}, Env: []string{"KEY=top secret"}}
	job := s.start(`printf '[%s]' "$@" ${#KEY}; cat; exit 7`, Parcel{Spec: spec, Stdin: strings.NewReader("input")})
	s.must(os.RemoveAll(s.cache))

	for range 2 {
		if got, want := s.follow("app", Failed, 7), "[a \"b'][$(x)\n\xff][][10]input"; got != want {
			t.Errorf("the output is %q, want %q", got, want)
		}
	}
	s.must(filepath.Walk(job.Folder, func(path string, info fs.FileInfo, err error) error {
		content, _ := os.ReadFile(path)
		if info.IsDir() && info.Mode().Perm() != 0o700 || info.Name() != agentFile && bytes.Contains(content, []byte("top secret")) {
			t.Errorf("others can read %s, or it has the value of a variable", path)
		}
		return err
	}))
}

func TestJob_Names(t *testing.T) {
	s := newSite(t)
	if first, second := s.start(untilTold, Parcel{}), s.start("", Parcel{}); first.Name != "app" || second.Name != "app-2" {
		t.Errorf("the jobs are named %q and %q", first.Name, second.Name)
	}
	_, err := s.tryStart("", Parcel{Spec: Spec{Name: "app"}})
	s.expectError(err, "the name app is taken by a job that is running")
	_, err = s.Remove(t.Context(), "app")
	s.expectError(err, "end it first")

	s.follow("app-2", Done, 0)
	_, err = s.Remove(t.Context(), "app-2")
	s.must(err)
	if all, err := s.List(t.Context()); err != nil || len(all) != 1 || all[0].State != Running {
		t.Errorf("the list is %+v: %v", all, err)
	}
}

func TestJob_IsLostAlthoughAChildLives(t *testing.T) {
	s := newSite(t)
	keeper := s.awaitPID(s.start("sleep 600 & echo $PPID; wait", Parcel{}))
	defer func() { s.must(syscall.Kill(-keeper, syscall.SIGKILL)) }()

	s.must(syscall.Kill(keeper, syscall.SIGKILL))
	s.follow("app", Lost, 0)

	// Another machine that shares the folder must not trust the free lock.
	s.must(os.WriteFile(filepath.Join(s.Folder, "app", recordFile), []byte(`{"id": "1", "machine": "other", "boot": "other"}`), 0o600))
	s.follow("app", Unknown, 0)
	_, err := s.Remove(t.Context(), "app")
	s.expectError(err, "may be running: it was started on other")
}

func TestJob_EndsAlthoughAChildHasItsOutput(t *testing.T) {
	s := newSite(t)
	child := s.awaitPID(s.start("sleep 600 & echo $!", Parcel{}))
	defer func() { s.must(syscall.Kill(child, syscall.SIGKILL)) }()
	s.follow("app", Done, 0)
}

func TestJob_IsNotDoneIfItWasAskedToEnd(t *testing.T) {
	s := newSite(t)
	const polite, stubborn = "trap 'exit 0' TERM; echo $PPID; " + untilTold, "trap '' TERM; echo $PPID; " + untilTold

	s.awaitPID(s.start(polite, Parcel{}))
	_, err := s.Stop(t.Context(), "app", time.Hour)
	s.must(err)
	s.follow("app", Stopped, exitWhenStopped)

	s.must(syscall.Kill(-s.awaitPID(s.start(polite, Parcel{})), syscall.SIGTERM)) // a shutdown
	s.follow("app-2", Stopped, exitWhenStopped)

	s.awaitPID(s.start(stubborn, Parcel{}))
	_, err = s.Stop(t.Context(), "app-3", 0)
	s.must(err)
	s.follow("app-3", Stopped, 0xff)
}

func TestStart_RunsNothingWithAPartOfTheInput(t *testing.T) {
	s := newSite(t)
	dir := t.TempDir()
	broken := io.MultiReader(bytes.NewReader(make([]byte, 1<<20)), iotest.ErrReader(errors.New("broken")))
	_, err := s.tryStart("touch ran", Parcel{Spec: Spec{Dir: dir}, Stdin: broken})
	s.expectError(err, "broken")

	testkit.Eventually(t, "the job is removed", func() bool { left, _ := os.ReadDir(s.Folder); return len(left) == 0 })
	if made, _ := os.ReadDir(dir); len(made) > 0 {
		t.Error("the program has run")
	}

	_, err = s.tryStart("", Parcel{Spec: Spec{Dir: dir + "/misspelt"}})
	s.expectError(err, "misspelt: no such file")
}

func TestFetch_BringsWhatTheJobHasMadeOrChanged(t *testing.T) {
	s := newSite(t)
	from, to := t.TempDir(), t.TempDir()
	for _, name := range []string{"same", "changed", "moved"} {
		s.must(os.WriteFile(filepath.Join(from, name), []byte(name), 0o600))
	}
	inputs, err := filetree.List(from, []string{"."})
	s.must(err)
	s.start("cat same >>changed; mkdir out; mv moved out", Parcel{Inputs: inputs})
	s.follow("app", Done, 0)

	_, copied, err := s.Fetch(t.Context(), "app", nil, to)
	s.must(err)
	changed, _ := os.ReadFile(to + "/changed")
	if moved, _ := os.ReadFile(to + "/out/moved"); copied.Files != 2 || string(changed) != "changedsame" || string(moved) != "moved" {
		t.Errorf("%d files have come, with %q and %q", copied.Files, changed, moved)
	}
	_, _, err = s.Fetch(t.Context(), "app", []string{"absent"}, to)
	s.expectError(err, "absent: no such file")
}

func TestFollow_GoesOnWhereItsConnectionBroke(t *testing.T) {
	s := newSite(t)
	job := s.start("seq 500000", Parcel{})
	want := s.follow("app", Done, 0)

	// The first clerk's answer ends in the middle of a frame.
	agent := filepath.Join(job.Folder, agentFile)
	s.must(os.Rename(agent, agent+".real"))
	const cutOnce = "#!/bin/sh\nmv \"$0.real\" \"$0\"; \"$0\" \"$@\" | dd bs=1 count=100000 2>/dev/null"
	s.must(exec.Command("sh", "-c", `printf %s "$1" >"$0"; chmod +x "$0"`, agent, cutOnce).Run())

	var notes strings.Builder
	s.Progress.To = &notes
	if got := s.follow("app", Done, 0); got != want || !strings.Contains(notes.String(), "responds again") {
		t.Errorf("%d of %d bytes have come, with the notes %q", len(got), len(want), &notes)
	}

	s.must(os.Truncate(filepath.Join(job.Folder, "stdout"), 10))
	s.expectError((&Follower{Host: s.Host, Status: job, Stdout: io.Discard}).Follow(t.Context()), "has been shortened")
}
