//go:build linux && amd64

package conformance

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

var strikes = flag.Int("strikes", 0, "how many members the tests of survival take from each shape and example; 0 makes it a sample")

const (
	shapeNames = "unbuffered buffered localsum twoeffects pipeline context ticker semaphore standing" +
		" neighbours index queue barrier rwmutex heldlocks sharedmaps cache errgroup" +
		" defers privatemaps pointerkeys syncpool recycled nested lines"

	// strikesPerRun is the number of strikes after which a shape gets a new run, with other settings.
	strikesPerRun = 50

	// What the messages say of the worker of a scene.
	sceneWorker = `main\.runTasks \(scenes\.go:\d+\)`
)

// sampleToStrike is sample, but returns all names with -strikes.
func sampleToStrike(t *testing.T, count int, names []string) []string {
	if *strikes > 0 {
		return names
	}
	return sample(t, count, names)
}

// Every shape prints what it prints alone, while its members are killed, stopped and cut off at
// random moments.
func TestSurvival_Shapes(t *testing.T) { testShapes(t, testkit.Sized(3, 6), killed, stopped, cut) }

// The same holds while its members are asked to leave.
func TestSurvival_ShapesDrain(t *testing.T) { testShapes(t, 1, left) }

func testShapes(t *testing.T, few int, mishaps ...mishap) {
	t.Parallel()
	reference, binary := buildProbe(t, plain, "shapes"), buildProbe(t, woven, "shapes")
	for _, shape := range sampleToStrike(t, 5, strings.Fields(shapeNames)) {
		t.Run(shape, func(t *testing.T) {
			t.Parallel()
			want := strings.TrimSuffix(outputAlone(t, reference, shape, "0s"), "moved 0\n")

			wanted, struck, moved := cmp.Or(*strikes, few), 0, 0
			defer func() { t.Logf("%d strikes within rounds, %d goroutines moved", struck, moved) }()
			repeat(t, binary, (wanted+strikesPerRun-1)/strikesPerRun, func(r *run) {
				// Short tasks put most strikes into a hand-over, but the default setting may pause for them.
				r.spreadAll()
				r.Args, r.Modes, r.Lease, r.Survive = []string{shape, "200us"}, nil, strikeLease, launch.SurviveAlways
				if r.number%2 == 1 {
					r.Args[1], r.Survive = "3ms", launch.SurviveAuto
				}

				// A test in which no strike meets a goroutine would pass without checkpoints.
				l := r.goLive()
				for len(l.history) < min(wanted, strikesPerRun) || moved == 0 && mishaps[0] != left {
					// An undisturbed round lets the new members get ready, and measures the time within which to strike.
					limit, _ := l.playRound(want, func(context.Context) {})
					_, n := l.playRound(want, func(round context.Context) { struck += l.strikeTwice(round, limit, mishaps...) })
					moved += n
				}
				l.wantRest("")
			})
		})
	}
}

// outputAlone returns what a plain binary prints for one empty line of input.
func outputAlone(t *testing.T, binary string, args ...string) string {
	r := drawRun(t, binary, 0, 0)
	alone(r)
	r.Args, r.Env, r.Stdin = args, nil, strings.NewReader("\n")
	r.execute()
	r.wantExit(0)
	return r.stdout.String()
}

// wantRest ends the run, which must succeed and print just this text besides what has been read.
func (l *liveRun) wantRest(text string) {
	l.t.Helper()
	rest := l.end()
	if l.wantExit(0); rest != text {
		l.fatalf("the output ends with %q, want %q", rest, text)
	}
}

// The examples survive under either placement, and with no setting. Only the crawler needs the one that check advises.
func TestSurvival_Examples(t *testing.T) {
	t.Parallel()
	arguments := map[string][]string{"masterworker": nil, "mandelbrot": {"-depth", "50000"}, "simulation": nil, "crawler": nil}
	for _, name := range sampleToStrike(t, 1, slices.Sorted(maps.Keys(arguments))) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			reference, binary := buildExample(t, plain, name), buildExample(t, woven, name)
			began := time.Now()
			want := outputAlone(t, reference, arguments[name]...)
			length, seed, struck := time.Since(began), testkit.Seed(t), 0

			defer func() { t.Logf("%d strikes", struck) }()
			for number := *from; struck < max(*strikes, 1); number++ {
				r := drawRun(t, binary, seed, number)
				r.Args, r.Modes, r.Lease, r.Env = arguments[name], nil, strikeLease, []string{"GOMAXPROCS=1"}
				if name == "crawler" {
					r.Survive = launch.SurviveAlways
				}

				began = time.Now()
				l := r.goLive()
				struck += l.strikeTwice(l.over, length/2, killed, stopped, cut)
				l.end()
				r.wantExit(0)
				r.wantStdout(want)
				length = time.Since(began)
			}
		})
	}
}

// The verdict of check is what a member reports, for a goroutine that goes on beside one that it has started.
func TestSurvival_CheckAgreesOnRelatives(t *testing.T) {
	testkit.Long(t, "it type-checks much of the standard library")
	t.Parallel()
	for survive, want := range map[launch.Survival]check.Verdict{launch.SurviveAuto: check.Exposed, launch.SurviveAlways: check.Survives} {
		options := check.Options{Go: goCommand, Dir: filepath.Join(probes, "relatives"), SurviveAlways: survive == launch.SurviveAlways}
		findings, err := check.Run(t.Context(), options)
		must(t, err)
		foretold := findings[slices.IndexFunc(findings, func(f check.Finding) bool { return f.What == "main.worker" })].Survival.Verdict

		repeat(t, buildProbe(t, woven, "relatives"), 1, func(r *run) {
			r.Spread, r.Survive = []string{"main.worker"}, survive
			r.execute()
			r.wantOutcome(outcome{stdout: "1\n", stderr: `main\.worker .* ` + ranElsewhere})

			reported := check.Survives
			if strings.Contains(r.stderr.String(), "would not survive") {
				reported = check.Exposed
			}
			if foretold != want || reported != want {
				r.fatalf("check says %s and the member says %s, want %s", foretold, reported, want)
			}
		})
	}
}

// The crawler's goroutines start others and go on. With the default placement those share private objects. Its requests
// need no setting. With what check advises, no member reports an exposure.
func TestSurvival_CheckAgreesOnTheCrawler(t *testing.T) {
	testkit.Long(t, "it type-checks much of the standard library")
	t.Parallel()
	advised := followSurvivalAdvice(t, filepath.Join(examples, "crawler"))
	repeat(t, buildExample(t, woven, "crawler"), 1, func(r *run) {
		r.Spread, r.Env = nil, []string{"GOMAXPROCS=1"}
		advised(r)
		if r.Repeat != nil || r.Survive != launch.SurviveAlways {
			t.Errorf("check is content with repeat %v and survive %v", r.Repeat, r.Survive)
		}

		succeed(r)
		if strings.Contains(r.stderr.String(), "would not survive") {
			r.fatalf("check says that the goroutines survive, and a member says otherwise")
		}
	})
}

// followSurvivalAdvice adds the settings that check advises for a program, until check says that all its goroutines
// survive. It returns a function that gives a run those settings.
func followSurvivalAdvice(t *testing.T, dir string) func(*run) {
	options := check.Options{Go: goCommand, Dir: dir}
	for {
		findings, err := check.Run(t.Context(), options)
		must(t, err)
		i := slices.IndexFunc(findings, func(f check.Finding) bool { return f.Survival != nil && f.Survival.Verdict != check.Survives })
		if i < 0 {
			break
		}

		switch advice := findings[i].Do; {
		case strings.Contains(advice, "in the setting repeat") && options.Repeat == nil:
			options.Repeat = []string{regexp.MustCompile(`\S+\.go:\d+`).FindString(advice)}
		case strings.Contains(advice, "set survive to always") && !options.SurviveAlways:
			options.SurviveAlways = true
		default:
			t.Fatalf("check has no further remedy for %s: %+v", findings[i].What, findings[i].Survival)
		}
	}

	return func(r *run) {
		r.Repeat = options.Repeat
		if options.SurviveAlways {
			r.Survive = launch.SurviveAlways
		}
	}
}

// playScene calls body with runs of a scene of the probe shapes, whose worker begins in a member.
func playScene(t *testing.T, scene string, body func(*run)) {
	repeat(t, buildProbe(t, woven, "shapes"), 1, func(r *run) {
		r.spreadAll()
		r.Args, r.Modes = []string{scene}, nil
		body(r)
	})
}

// finisher ends a scene of one task, and returns the id of the process that has finished the task.
func (l *liveRun) finisher() (pid int) {
	l.t.Helper()
	rest := l.end()
	l.wantExit(0)
	if _, err := fmt.Sscanf(rest, "finished in %d\n", &pid); err != nil {
		l.fatalf("the output ends with %q: %v", rest, err)
	}
	return pid
}

// A member that is asked to leave finishes the task that it has begun, so that no work is done twice.
// It does not stay for a goroutine that only waits, and outstays its grace only for an exposed one.
func TestSurvival_Drain(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		scene    string
		grace    time.Duration
		finishes bool
	}{
		{"computes", time.Hour, true},
		{"sleeps", time.Hour, true},
		{"waits", time.Hour, false},
		{"endless", time.Millisecond, false},
		{"listens", time.Millisecond, true},
	} {
		t.Run(c.scene, func(t *testing.T) {
			t.Parallel()
			playScene(t, c.scene, func(r *run) {
				r.Grace = c.grace
				l := r.goLive()
				leaver := l.readNumber()
				l.strike(left, leaver)
				if finished := l.finisher() == leaver; finished != c.finishes {
					r.fatalf("the member has finished its task: %t, want %t", finished, c.finishes)
				}
			})
		})
	}
}

// A finalizer that has returned keeps no member from leaving, even without checkpoints.
func TestSurvival_DrainAfterAFinalizer(t *testing.T) {
	playScene(t, "finalizes", func(r *run) {
		r.Survive = launch.SurviveOff
		l := r.goLive()
		l.strike(left, l.readNumber())
		l.wantRest("")
	})
}

func TestSurvival_AJoinerGetsWorkers(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	for name, processes := range map[string]int{"alone": 1, "with a member": 2} {
		t.Run(name, func(t *testing.T) {
			playScene(t, "joins", func(r *run) {
				r.Processes, r.Spread, r.Env = processes, nil, []string{"GOMAXPROCS=1"}
				l := r.goLive()
				l.readLine()
				fmt.Fprintln(l.input, l.addMember())
				l.wantRest("the new member works\n")
			})
		})
	}
}

// untilConclusive repeats a scene that a slow machine may keep from coming to its point.
func untilConclusive(t *testing.T, probe, scene string, play func(*run) (isConclusive bool)) {
	const attempts = 20
	binary := buildProbe(t, woven, probe)
	for number := range uint64(attempts) {
		r := drawRun(t, binary, testkit.Seed(t), number)
		r.spreadAll()
		r.Args, r.Modes, r.Env = []string{scene}, nil, []string{"GOMAXPROCS=1"}
		if play(r) {
			return
		}
		t.Logf("inconclusive: %s", r.stderr.String())
	}
	t.Fatalf("none of %d runs came to its point", attempts)
}

func TestSurvival_DescriptorsStayAtHome(t *testing.T) {
	t.Parallel()
	for probe, explanation := range map[string]string{"shapes": "could not leave home", "opener": "the program uses syscall.Open as a value"} {
		t.Run(probe, func(t *testing.T) {
			untilConclusive(t, probe, "descriptors", func(r *run) bool {
				r.Processes, r.Modes = 1, []string{protocol.ModeExplain}
				l := r.goLive()
				l.readLine()
				l.addMember()
				l.wantRest("")
				return strings.Contains(r.stderr.String(), explanation)
			})
		})
	}
}

// A question about the terminal neither keeps a running worker at home, nor exposes it in a member.
func TestSurvival_AWorkerAsksAboutTheTerminal(t *testing.T) {
	repeat(t, buildProbe(t, woven, "terminal"), 1, func(r *run) {
		r.Processes, r.Spread, r.Env, r.Survive = 1, nil, []string{"GOMAXPROCS=1"}, launch.SurviveAlways
		l := r.goLive()
		l.readLine()
		l.addMember()
		l.wantRest("a worker has moved, and survived\n")
	})
}

// A goroutine that kills its member gets no fourth one. It goes on at home, with a warning.
func TestSurvival_ThreeLosses(t *testing.T) {
	t.Parallel()
	t.Run("two members", func(t *testing.T) {
		playScene(t, "poison", func(r *run) {
			r.Processes = 3
			l := r.goLive()
			l.readNumber()
			if l.finisher() != l.home.Pid {
				r.fatalf("a member has outlived the task")
			}
			if strings.Contains(r.stderr.String(), "at the same point") {
				r.fatalf("two losses have brought a warning")
			}
		})
	})
	for _, scene := range []string{"poison", "delegates"} {
		t.Run("four members/"+scene, func(t *testing.T) {
			playScene(t, scene, func(r *run) {
				r.Processes, r.Spread = 5, []string{"main.runTasks"}
				r.Modes = append(r.Modes, protocol.ModeLosses)
				l := r.goLive()
				l.readNumber()
				if l.finisher() != l.home.Pid {
					r.fatalf("a member has outlived the task")
				}

				r.wantStderr(sceneWorker + ` continues at home, since it has lost as many members at the same point as the setting losses allows: 3`)
				if lost := strings.Count(r.stderr.String(), "was lost; the program continues"); lost != 3 {
					r.fatalf("%d members were lost, want 3", lost)
				}
			})
		})
	}
}

// A goroutine that has only read during a pause resumes from before its Put, so no other may have had the item.
func TestSurvival_APoolDuringAPause(t *testing.T) {
	t.Parallel()
	untilConclusive(t, "shapes", "recycles", func(r *run) bool {
		r.Processes, r.Spread, r.Home = 2, []string{"main.runTasks"}, nil
		if r.execute(); strings.Contains(r.stderr.String(), "were paused") {
			return false // the neighbour was still there at the loss
		}
		r.wantExit(0)
		return true
	})
}

// The members of a machine die together, but the hub learns of one loss after the other. A goroutine
// that is sent from one dead member to the next has not killed them.
func TestSurvival_AMachineIsOneLoss(t *testing.T) {
	playScene(t, "endless", func(r *run) {
		r.Processes, r.Lease = 6, time.Hour
		l := r.goLive()
		first := l.readNumber()
		for _, p := range l.members {
			stopAllThreads(p.Process)
		}

		l.strike(killed, first)
		for len(l.members) > 0 {
			testkit.Elapse(strikeLease) // home sends the goroutine on meanwhile
			l.strike(killed, l.members[0].Pid)
		}
		l.finisher()
	})
}

func TestSurvival_Exposure(t *testing.T) {
	for name, c := range map[string]struct {
		scene   string
		survive launch.Survival
		message string // empty if the program survives
	}{
		"default":        {"endless", launch.SurviveAuto, ""},
		"off":            {"endless", launch.SurviveOff, sceneWorker},
		"paused":         {"costly", launch.SurviveAuto, sceneWorker + `.*paused.*survive always`},
		"cache and pool": {"consults", launch.SurviveAuto, ""},
		"first burst":    {"warms up", launch.SurviveAuto, ""},
		"large step":     {"large step", launch.SurviveAuto, ""},
		"open socket":    {"exposed", launch.SurviveAlways, sceneWorker + `.*socket`},
		"closed socket":  {"closed", launch.SurviveAuto, ""},
	} {
		t.Run(name, func(t *testing.T) {
			playScene(t, c.scene, func(r *run) {
				r.Survive = c.survive
				l := r.goLive()
				l.strike(killed, l.readNumber())
				if c.message == "" {
					l.finisher()
					return
				}

				l.end()
				r.wantExit(protocol.ExitFatal)
				r.wantStderr(`process \d \(.+\) was lost`, c.message)
			})
		})
	}
}

// A helper that has given its answer, and has only to end, does not cost its worker a checkpoint.
func TestSurvival_AHelperThatEnds(t *testing.T) {
	playScene(t, "forks", func(r *run) {
		r.Spread, r.Env = []string{"main.runTasks"}, []string{"GOMAXPROCS=1"}
		l := r.goLive()
		l.strike(killed, l.readNumber())
		l.finisher()
	})
}

// Checkpoints return after a pause. Only a loss shows that, so each run waits longer before its kill.
func TestSurvival_APauseEnds(t *testing.T) {
	t.Parallel()
	for wait, survived := 1500*time.Millisecond, false; !survived; wait *= 2 {
		playScene(t, "calms", func(r *run) {
			// A member earns credit for each processor. With several, a starved one could afford all its checkpoints.
			r.Modes, r.Env = []string{protocol.ModeExplain}, []string{"GOMAXPROCS=1"}
			l := r.goLive()
			member := l.readNumber()
			elapses(l.over, wait)
			l.strike(killed, member)

			survived = strings.HasPrefix(l.end(), "finished in")
			r.wantStderr(`would not survive.*paused`)
		})
	}
}

func TestSurvival_IsExplained(t *testing.T) {
	t.Parallel()
	for scene, line := range map[string]string{"sleeps": `would survive`, "listens": `would not survive.*socket`} {
		t.Run(scene, func(t *testing.T) {
			t.Parallel()
			playScene(t, scene, func(r *run) {
				r.Modes = []string{protocol.ModeExplain}
				r.execute()
				r.wantExit(0)
				r.wantStderr(`main\.runTasks`, line)
				if scene == "sleeps" && strings.Contains(r.stderr.String(), "would not survive") {
					r.fatalf("the worker is said to be exposed")
				}
			})
		})
	}
}
