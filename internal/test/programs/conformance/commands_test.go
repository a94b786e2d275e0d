//go:build linux && (amd64 || arm64)

package conformance

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// ownMount names another folder in each process, as a path does on machines with other mounts.
const ownMount = "/proc/self/cwd"

// newCommandRun returns a run whose home's folder is common, and in which scripts may run anywhere.
func newCommandRun(t *testing.T, args ...string) *apartRun {
	r := newApartRun(t, buildProbe(t, woven, "commands"), args...)
	r.Common, r.Commands, r.Modes = []string{"."}, []string{"sh"}, []string{protocol.ModeExplain}
	r.Env = append(r.Env, "GOMAXPROCS=1")
	return r
}

func ran(atHome, inMembers int) string {
	return fmt.Sprintf(`command [^\n]+\ndistgear:   ran      %d at home, %d in members\n`, atHome, inMembers)
}

func TestCommands_UseAllMachines(t *testing.T) {
	t.Parallel()
	const size = 2 << 20
	for listed, table := range map[string]string{
		"cat": ran(2, 4),
		"":    ran(6, 0) + `.*\n.* the setting commands does not list it.*\n.* list it in commands`,
		"cut": ran(6, 0),
	} {
		r := newCommandRun(t, "pool")
		r.Commands = strings.Fields(listed)
		must(t, os.WriteFile(filepath.Join(r.homeDir, "data"), make([]byte, size), 0o600))
		r.execute()
		r.wantExit(0)
		r.wantStdout(strings.Repeat(fmt.Sprintln(size), 6))
		r.wantStderr("distgear: command cat\n", table)
		if listed == "cut" {
			r.wantStderr("commands lists cut, which has matched no command")
		}

		if traffic := r.host.Traffic(); traffic.In.Bytes > size/8 {
			t.Errorf("commands that copy %d bytes send %d to the hub", 6*size, traffic.In.Bytes)
		}
	}
}

func TestCommands_HaveTheProgramsStreams(t *testing.T) {
	t.Parallel()
	want := drawRun(t, buildProbe(t, plain, "commands"), testkit.Seed(t), *from)
	alone(want)
	want.Args = []string{"streams"}
	want.execute()
	want.wantExit(0)

	for _, repeat := range []string{"", "all"} {
		r := newCommandRun(t, "streams")
		r.Repeat, r.Spread = strings.Fields(repeat), nil
		r.execute()
		r.wantExit(0)
		r.wantStdout(want.stdout.String())
		if strings.Contains(r.stderr.String(), "runs at home") || !strings.Contains(r.stderr.String(), " 0 at home") {
			r.fatalf("not all scripts have run in members")
		}
	}
}

// The shell's child writes only after the shell is gone.
func TestCommands_AFileGetsTheOutputOfDescendants(t *testing.T) {
	t.Parallel()
	r := newCommandRun(t, "collect", "echo early; (while kill -0 $$; do sleep 0.01; done; sleep 0.3; echo late) &")
	r.execute()
	r.wantExit(0)
	r.wantStdout(`"early\nlate\n"` + "\n")
	r.wantStderr(ran(0, 1))
}

// Each script would give another result on a machine that differs from home's in that way.
func TestCommands_StayAtHomeIfTheyMust(t *testing.T) {
	t.Parallel()
	const where = `; test $PPID = $HOME_PID && echo home`
	write := func(path, text string) { must(t, os.WriteFile(path, []byte(text), 0o700)) }

	for name, test := range map[string]struct {
		script, message string
		prepare         func(*apartRun)
	}{
		"path": {script: "ls /etc > /dev/null", message: "it names /etc, which is outside the directories of the setting common"},
		"new":  {script: ": --out=../new", message: `it names \.\./new, which is outside the directories`},
		"host": {script: ": http://localhost:80", message: "would mean something else on another machine"},
		"link": {"cat link", "it names link, which is outside the directories", func(r *apartRun) {
			must(t, os.Symlink("/dev/null", filepath.Join(r.homeDir, "link")))
		}},
		"glued link": {": -Ilink", "it names link, which is outside the directories", func(r *apartRun) {
			must(t, os.Symlink("/etc", filepath.Join(r.homeDir, "link")))
		}},
		"glued":     {script: ": -isystem/etc", message: "it names /etc, which is outside the directories"},
		"variable":  {":", "its variable OUT may mean something else", func(r *apartRun) { r.Env = append(r.Env, "ADDED=OUT=../new") }},
		"long":      {script: ": " + strings.Repeat("a:", 2000), message: "its arguments are too long"},
		"directory": {":", "its working directory / is outside the directories", func(r *apartRun) { r.Env = append(r.Env, "DIR=/") }},
		"no common": {":", "commands has no effect without common", func(r *apartRun) { r.Common = nil }},
		"no folder": {":", "common lists .*/nowhere, which is not a directory on home's machine", func(r *apartRun) { r.Common = []string{"nowhere"} }},
		"other folder": {":", "process 3 .* does not have home's directory " + ownMount, func(r *apartRun) {
			r.Common = []string{ownMount}
		}},
		"other file": {": " + ownMount + "/data", ownMount + "/data is not as home sees it", func(r *apartRun) {
			write(filepath.Join(r.homeDir, "data"), "new")
			write(filepath.Join(r.memberDir, "data"), "old")
		}},
		"other program": {ownMount + "/tool", "(?s)process 3 .* its " + ownMount + "/tool differs from home's.* limit    process . .* differs", func(r *apartRun) {
			write(filepath.Join(r.homeDir, "tool"), ": 1")
			write(filepath.Join(r.memberDir, "tool"), ": 2")
		}},
		"no program": {ownMount + "/tool", "its machine has no " + ownMount + "/tool", func(r *apartRun) {
			write(filepath.Join(r.homeDir, "tool"), ":")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newCommandRun(t, "run", "sh", "-c", test.script+where)
			if test.prepare != nil {
				test.prepare(r)
			}
			r.execute()
			r.wantExit(0)
			r.wantStdout(`"home\n" <nil>` + "\n")
			r.wantStderr(test.message)
		})
	}
}

// The scripts kill the member that has started them.
func TestCommands_AfterALoss(t *testing.T) {
	t.Parallel()
	const (
		kill     = `kill -9 $PPID && exec sleep 1000; `
		killOnce = `mkdir once 2> /dev/null && ` + kill
	)
	for name, test := range map[string]struct {
		scene, script, repeat, stdout, stderr string
		exit                                  int
	}{
		"ends":      {script: kill, exit: protocol.ExitFatal, stderr: "was lost, and with it the command sh, .* in the setting repeat"},
		"unlisted":  {script: kill, repeat: "main.pool", exit: protocol.ExitFatal, stderr: "in the setting repeat"},
		"repeats":   {script: "cat; " + killOnce + "echo end", repeat: "all", stdout: `"input\nend\n" <nil>`, stderr: ran(0, 1)},
		"at home":   {script: "test $PPID != $HOME_PID && " + kill + "cat", repeat: "all", stdout: `"input\n" <nil>`},
		"shutdown":  {scene: "feed", script: "mkdir once 2> /dev/null && kill -TERM $PPID $$; wc -c", repeat: "all", stdout: `"1000000\n" <nil>`},
		"worker":    {scene: "worker", script: killOnce + "cat", repeat: "steps", stdout: `"input\n" <nil>`},
		"same":      {scene: "converse", script: "echo one; cat; " + killOnce + "echo two", repeat: "all", stdout: `"two\n" <nil>`},
		"different": {scene: "converse", script: "echo $PPID; cat; " + killOnce, repeat: "all", exit: protocol.ExitFatal, stderr: "its output differs"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newCommandRun(t, cmp.Or(test.scene, "run"), "sh", "-c", test.script)
			if test.scene == "converse" {
				r.Args = []string{test.scene, test.script}
			}
			r.Repeat = strings.Fields(test.repeat)
			r.execute()
			r.wantExit(test.exit)
			r.wantStderr(test.stderr)
			if test.exit == 0 {
				r.wantStdout(test.stdout + "\n")
			}
		})
	}
}

// The entry that the message names lets the next run survive, wherever the goroutine runs.
func TestCommands_ALossNamesTheEntryForRepeat(t *testing.T) {
	t.Parallel()
	const script = `mkdir once 2> /dev/null && kill -9 $PPID && exec sleep 1000; cat`
	advice := regexp.MustCompile(`list (steps\.go:\d+), the go statement of its goroutine, in the setting repeat`)

	for scene, spread := range map[string][]string{"goroutine": nil, "worker": {"all"}} {
		r := newCommandRun(t, scene, "sh", "-c", script)
		r.Modes, r.Spread = nil, spread
		r.execute()
		r.wantExit(protocol.ExitFatal)
		r.wantStderr(advice.String())

		next := newCommandRun(t, scene, "sh", "-c", script)
		next.Spread, next.Repeat = spread, advice.FindStringSubmatch(r.stderr.String())[1:]
		next.execute()
		next.wantExit(0)
		next.wantStdout(`"input\n" <nil>` + "\n")
	}
}

func TestExplain_CommandsAtHomeAreNotSaidToTravel(t *testing.T) {
	t.Parallel()
	r := newCommandRun(t, "goroutine", "sh", "-c", ": /etc")
	r.Spread = nil
	r.execute()
	r.wantExit(0)
	r.wantStderr(`limit +it waits for commands, whose machines are chosen separately\n`, `limit +it names /etc`)
}

func TestCommands_DieWithTheirMember(t *testing.T) {
	t.Parallel()
	const background = `sleep 1000 & echo $! > child; `
	for _, test := range []struct {
		args   []string
		stderr string
	}{
		{[]string{"converse", background + "echo started; cat; kill -9 $PPID; wait"}, "was lost, and with it the command"},
		{[]string{"abandon", background + "echo started; wait"}, "the program has not waited for 1 command on other machines"},
	} {
		r := newCommandRun(t, test.args...)
		r.execute()
		r.wantStderr(test.stderr)

		child, err := os.ReadFile(filepath.Join(r.homeDir, "child"))
		must(t, err)
		testkit.Eventually(t, "the shell's child has ended", func() bool {
			status, err := os.ReadFile("/proc/" + strings.TrimSpace(string(child)) + "/stat")
			return err != nil || strings.Contains(string(status), ") Z ")
		})
	}
}

// The command goes on for longer than the member needs to notice the signal.
func TestCommands_KeepAMemberThatLeaves(t *testing.T) {
	t.Parallel()
	r := newCommandRun(t, "run", "sh", "-c", "kill -TERM $PPID; sleep 0.3; cat")
	r.execute()
	r.wantExit(0)
	r.wantStdout(`"input\n" <nil>` + "\n")
	r.wantStderr(ran(0, 1))
}

func TestExplain_ParallelTests(t *testing.T) {
	t.Parallel()
	r := newCommandRun(t, "-test.parallel=1")
	r.Commands = nil
	r.execute()
	r.wantExit(0)
	r.wantStderr(`tests with t.Parallel\n.* 2 at home, 0 in members\n.* package testing starts them`)
}
