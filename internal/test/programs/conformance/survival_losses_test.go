//go:build linux && amd64

package conformance

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/distgear/distgear/internal/base/memlimit"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// limitData sets the limit of a process, as prlimit --data does.
func (l *liveRun) limitData(pid int, bytes int64) {
	limit := syscall.Rlimit{Cur: uint64(bytes), Max: uint64(bytes)}
	_, _, errno := syscall.Syscall6(syscall.SYS_PRLIMIT64, uintptr(pid), syscall.RLIMIT_DATA, uintptr(unsafe.Pointer(&limit)), 0, 0, 0)
	if errno != 0 {
		l.abort("prlimit: %v", errno)
	}
}

func TestSurvival_OutOfMemory(t *testing.T) {
	t.Parallel()
	for name, processes := range map[string]int{"home has more": 2, "a member has more": 3} {
		t.Run(name, func(t *testing.T) {
			playScene(t, "allocates", func(r *run) {
				r.Processes, r.Losses = processes, 1
				l := r.goLive()
				small := l.readNumber()
				l.limitData(small, 512<<20)
				fmt.Fprintln(l.input, 512<<20)

				if finisher := l.finisher(); finisher == small || (finisher == l.home.Pid) != (processes == 2) {
					r.fatalf("the task has finished in %d; home is %d, and the small member %d", finisher, l.home.Pid, small)
				}
				r.wantStderr(`process \d \(.+\) ran out of memory \(it may use 512 MiB\)`)
			})
		})
	}

	t.Run("no process has more", func(t *testing.T) {
		playScene(t, "allocates", func(r *run) {
			r.Processes, r.Losses = 4, 2
			l := r.goLive()
			l.readNumber()

			// The limit refuses the allocation, so none of this memory is ever used.
			capacity := memlimit.Capacity(os.DirFS("/"), os.Getpid())
			for _, p := range append(l.members, l.home) {
				l.limitData(p.Pid, capacity)
			}
			fmt.Fprintln(l.input, capacity+1<<30)

			l.end()
			r.wantExit(protocol.ExitFatal)
			r.wantStderr(sceneWorker + ` was in process \d \(.+\) when that ran out of memory, and no process has more; add`)
			if lost := strings.Count(r.stderr.String(), "it may use"); lost != r.Losses {
				r.fatalf("%d members ran out of memory, want %d", lost, r.Losses)
			}
		})
	})

	t.Run("a panic with such words", func(t *testing.T) {
		playScene(t, "cries wolf", func(r *run) {
			r.execute()
			r.wantExit(protocol.ExitFatal)
			r.wantStderr("panic: out of memory")
		})
	})
}

func TestSurvival_TheLimitOfLossesIsASetting(t *testing.T) {
	t.Parallel()
	for _, limit := range []int{1, 4} {
		playScene(t, "poison", func(r *run) {
			r.Processes, r.Losses, r.Modes = 6, limit, []string{protocol.ModeLosses}
			l := r.goLive()
			l.readNumber()
			l.finisher()
			if lost := strings.Count(r.stderr.String(), "was lost; the program continues"); lost != limit {
				r.fatalf("%d members were lost, want %d", lost, limit)
			}
		})
	}
}

// One member or both are replaced, again and again, and each time all processes work afterwards.
func TestSurvival_SuccessorsGetWork(t *testing.T) {
	t.Parallel()
	for scene, processes := range map[string]int{"pool": 3, "tasks": 1} {
		t.Run(scene, func(t *testing.T) {
			playScene(t, scene, func(r *run) {
				r.Processes, r.Spread, r.Env, r.Survive = processes, nil, []string{"GOMAXPROCS=1"}, launch.SurviveAlways
				l := r.goLive()
				awaitWork := func(p liveProcess) {
					fmt.Fprintln(l.input, p.Pid)
					l.readNumber()
				}

				for round := range testkit.Sized(3, 8) {
					awaitWork(l.home)
					for len(l.members) < 2 {
						l.addMember()
					}
					for _, p := range l.members {
						awaitWork(p)
					}
					for range 1 + round%2 {
						l.strike(pick(l.random, killed, cut, left), l.members[0].Pid)
					}
				}
				l.wantRest("")
			})
		})
	}
}
