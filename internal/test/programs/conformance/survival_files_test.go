//go:build linux && amd64

package conformance

import (
	"cmp"
	"context"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const batchJobs = "whole scanned listed buffered appended replaced linked main's"

// eachBatchJob calls body with a new run of each job of the probe batch, and with the output of one round.
func eachBatchJob(t *testing.T, runs int, body func(r *run, want string)) {
	t.Parallel()
	reference, binary := buildProbe(t, plain, "batch"), buildProbe(t, woven, "batch")
	for _, job := range sampleToStrike(t, 2, strings.Fields(batchJobs)) {
		t.Run(job, func(t *testing.T) {
			t.Parallel()
			want := strings.TrimSuffix(outputAlone(t, reference, job), "moved 0\n")
			repeat(t, binary, runs, func(r *run) {
				r.spreadAll()
				r.Args, r.Modes, r.Survive = []string{job}, nil, launch.SurviveAlways
				body(r, want)
			})
		})
	}
}

// Workers leave the same files as alone while their members are lost at random moments. A run begins with members
// that share home's files, and those that replace them are apart.
func TestSurvival_Files(t *testing.T) {
	const perRun = 5
	runs := (cmp.Or(*strikes, testkit.Sized(perRun, 2*perRun)) + perRun - 1) / perRun
	eachBatchJob(t, runs, func(r *run, want string) {
		r.Lease = strikeLease
		l := r.goLive()
		for moved, calmRounds := 0, 1; len(l.history) < perRun || moved == 0; {
			// Undisturbed rounds let the new members get ready, and measure the time within which to strike.
			var limit time.Duration
			for range calmRounds {
				limit, _ = l.playRound(want, func(context.Context) {})
			}
			_, n := l.playRound(want, func(round context.Context) { l.strikeTwice(round, limit, killed, stopped, cut, left) })

			// Home alone may finish many rounds while a member starts, and then every strike would meet an empty member.
			if moved += n; moved == 0 {
				calmRounds++
			}
		}
		l.wantRest("")
	})
}

// The same holds if they move at every checkpoint, among members of both kinds.
func TestSurvival_FilesMove(t *testing.T) {
	eachBatchJob(t, 1, func(r *run, want string) {
		r.Processes, r.Modes = 3, []string{protocol.ModeMoves, protocol.ModeVerify}
		l := r.goLive()
		l.addMember()
		for round, moved := 0, 0; round < 2 || moved == 0; round++ {
			_, n := l.playRound(want, func(context.Context) {})
			moved += n
		}
		l.wantRest("")
	})
}

// Random strikes may miss a short exposure hundreds of times, but the mode that explains reports each.
func TestSurvival_FilesExposeNothing(t *testing.T) {
	binary := buildProbe(t, woven, "batch")
	for job := range strings.FieldsSeq(batchJobs) {
		t.Run(job, func(t *testing.T) {
			r := newApartRun(t, binary, job)
			r.Survive, r.Modes, r.Stdin = launch.SurviveAlways, []string{protocol.ModeExplain}, strings.NewReader("\n")
			r.execute()
			r.wantExit(0)
			r.wantStderr("would survive")
			if strings.Contains(r.stderr.String(), "would not survive") {
				r.fatalf("a worker was exposed")
			}
		})
	}
}

// Home closes the files of a lost member, and gives their numbers out again. The member's last requests must not
// reach the new files. Home is stopped for a moment, so that it learns of the requests and the loss at once.
func TestSurvival_LateRequests(t *testing.T) {
	t.Parallel()
	const members, readers = 3, 32
	repeat(t, buildProbe(t, woven, "batch"), testkit.Sized(3, 10), func(r *run) {
		r.spreadAll()
		r.Args, r.Modes, r.Survive = []string{"reread"}, nil, launch.SurviveAlways
		r.Processes, r.Members, r.Env = 1, members, []string{"GOMAXPROCS=1"}
		l := r.goLive()
		for range members {
			l.addMember()
		}
		for range readers {
			l.readLine()
		}

		// The output shows whether home has ended meanwhile.
		for range members - 1 {
			elapses(l.over, time.Duration(l.random.IntN(20))*time.Millisecond)
			_ = l.home.Signal(syscall.SIGSTOP)
			l.strike(killed, l.members[0].Pid)
			_ = l.home.Signal(syscall.SIGCONT)
		}
		l.wantRest("")
	})
}

// In each scene the goroutine kills its members at one point, and goes on at home or ends the program.
func TestSurvival_Effects(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	const (
		lost = `was lost(?s:.*)main\.actor \(scenes\.go:\d+\).*`
		line = `.* in main\.\S+ \(scenes\.go:\d+\)`
	)
	binary := buildProbe(t, woven, "batch")
	type effect struct {
		scene, only    string
		repeats        bool
		stdout, stderr string // the program ends with exit code 2 unless stderr is empty
	}
	cases := []effect{
		{scene: "reader", stdout: "def\n"},
		{scene: "empty at first", stdout: "def\n"},
		{scene: "sought data", stdout: "def\n"},
		{scene: "rewound folder", stderr: lost + "listed in part"},
		{scene: "duplicate in a lost member", stdout: "<nil>\n"},
		{scene: "named pipe", repeats: true, stderr: lost + "opened the pipe"},
		{scene: "lock of main and a loss", stdout: "true\n"},
		{scene: "lock of main and a move", stdout: "true\n"},
		{scene: "closed during a read"},
		{scene: "removed by itself", stdout: "def\n"},
		{scene: "replaced and read", stderr: `scenes\.go:\d+\).* the file \S*data, .*has been removed`},
		{scene: "replaced and closed", stdout: "<nil>\n"},
		{scene: "never closed", stdout: "def\n"},
		{scene: "handed over", stderr: lost + "the file data"},
		{scene: "handed over and closed", stdout: "def\nclose data: file already closed\n"},
		{scene: "half listed", stderr: lost + "listed in part"},
		{scene: "raw descriptor", repeats: true, stderr: lost + "the file data"},
		{scene: "working directory", only: "together", repeats: true, stderr: lost + "working directory" + line},
		{scene: "raw change", repeats: true, stderr: lost + "changed" + line},
		{scene: "raw call", stderr: lost + "raw system call" + line},
		{scene: "raw call", repeats: true},
		{scene: "raw call by value", stderr: lost + "raw system call" + line},
		{scene: "raw call by reflection", stderr: lost + "raw system call" + line},
		{scene: "earlier wrapped call"},
		{scene: "finalizer with a lock", stderr: "was lost(?s:.*)a finalizer or cleanup"},
		{scene: "template with a method", stdout: "1\n"},
		{scene: "unknown descriptor", repeats: true, stderr: lost + "raw system call"},
		{scene: "locked", stderr: lost + "file" + line},
		{scene: "descriptor", stdout: "false <nil> true\nabcd\n"},
		{scene: "mapped", only: "together", stdout: "eef\n"},
		{scene: "local folder", repeats: true, stderr: lost + "the local file scratch" + line},
		{scene: "request", stdout: "answer\n"},
		{scene: "request", repeats: true, stdout: "answer\n"},
		{scene: "request with a timeout", repeats: true},
		{scene: "earlier request", stdout: "answer\n"},
		{scene: "request with a timeout"},
		{scene: "second request"},
		{scene: "handler", stderr: lost + "changed" + line},
		{scene: "earlier handler"},
		{scene: "server", repeats: true, stderr: "was lost, and with it"},
		{scene: "body that changes a file", repeats: true, stderr: lost + "changed" + line},
		{scene: "dialer that changes a file", repeats: true, stderr: lost + "changed" + line},
		{scene: "iterator that changes a file", stderr: lost + "iter.Pull" + line},
		{scene: "finalizer that changes a file", stderr: lost + "a finalizer.*changed" + line},
		{scene: "finalizer with a socket", stderr: lost + "a finalizer.*socket" + line},
		{scene: "connection", stderr: lost + "socket" + line},
		{scene: "connection", repeats: true, stderr: lost + "socket"},
		{scene: "child", only: "together", stderr: lost + "child process" + line},
		{scene: "child", only: "apart", stdout: "text\n"},
		{scene: "child", repeats: true, stdout: "text\n"},
		{scene: "earlier child"},
	}
	for _, c := range sampleNamed(t, 16, cases, func(c effect) string { return c.scene }) {
		for members := range strings.FieldsSeq(cmp.Or(c.only, "together apart")) {
			t.Run(c.scene+"/"+members, func(t *testing.T) {
				r := newApartRun(t, binary, c.scene)
				r.Survive, r.Local = launch.SurviveAlways, []string{"scratch"}
				if c.repeats {
					r.Repeat = []string{"main.actor"}
				}
				if members == "apart" {
					r.execute()
				} else {
					r.run.execute()
				}

				if c.stderr == "" {
					r.wantExit(0)
				} else {
					r.wantExit(protocol.ExitFatal)
				}
				r.wantStdout(c.stdout)
				r.wantStderr(c.stderr)
			})
		}
	}
}

// With the default setting, a member soon writes by itself to a file that home has opened for it.
func TestSurvival_SmallWritesBecomeDirect(t *testing.T) {
	r := newApartRun(t, buildProbe(t, woven, "batch"), "small writes").run
	r.execute()
	r.wantOutcome(outcome{stdout: "<nil> 20000\n"})
	if frames := r.host.Traffic().In.Frames; frames > 10_000 {
		t.Errorf("20 000 writes take %d frames", frames)
	}
}

// A goroutine that has written a file goes on at home, if it needs what only home can do or has no member left.
func TestSurvival_FilesAtHome(t *testing.T) {
	for use, stdout := range map[string]string{"mmap": "text true\n", "ForkExec": "", "reader killed": "text\n", "writer killed": "text\n"} {
		r := newApartRun(t, buildProbe(t, woven, "files"), use)
		r.execute()
		r.wantOutcome(outcome{stdout: stdout})
		r.wantMemberFiles("")
	}
}
