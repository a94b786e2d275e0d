//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/distgear/distgear/internal/config/settings"
	programbuild "github.com/distgear/distgear/internal/program/build"
	"github.com/distgear/distgear/internal/program/check"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// TestAdvice_Copies follows each advice as it is printed, and runs the result.
//
// A check or a build for each case would take minutes. So the scenes of a group are one program, which is checked and
// built with the settings of all, once before the advice and once after. A copy runs with the settings of its scene
// alone, and ignores the other roots.
func TestAdvice_Copies(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()

	// Scenes of one program may interact. So the whole check tries each of the groups from which a plain run draws one.
	const groupCount = 5
	groups := map[string][]adviceCase{}
	for i, c := range slices.Concat(casesOfFindings(), casesOfMessages()) {
		name := fmt.Sprint("group", i%groupCount)
		groups[name] = append(groups[name], c)
	}

	modes := map[string][]adviceCase{}
	for i, c := range casesOfModes() {
		name := fmt.Sprint("group", i%groupCount)
		modes[name] = append(modes[name], c)
	}

	for name, cases := range sampleOfMap(t, 1, groups) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tryAdvice(t, slices.Concat(cases, modes[name]))
		})
	}
}

// tryAdvice follows the advice for the scenes of one program.
func tryAdvice(t *testing.T, cases []adviceCase) {
	var trials []*trial
	for _, c := range cases {
		trials = append(trials, &trial{adviceCase: c, keys: parseKeys(c.settings), hub: copiedServer{}.withNewState(t)})
	}

	collectAdvice(t, trials)
	if t.Failed() {
		return
	}

	for _, tr := range trials {
		tr.followAdvice(t)
	}
	for _, f := range checkTrials(t, trials, true) {
		staysRightly := func(tr *trial) bool {
			return tr.stays && tr.isMeantBy(f) && f.Kind == check.Differs || f.Kind == check.Lost && strings.Contains(tr.leaves, f.Code) && filepath.Base(f.File) == tr.scene+".go"
		}
		if f.Kind != check.Shared && f.Kind != check.Own && f.Kind != check.Accepted && !slices.ContainsFunc(trials, staysRightly) {
			t.Errorf("after the advice, %s:%d has %s: %s", filepath.Base(f.File), f.Line, f.Code, f.What)
		}
	}

	mended := buildCopies(t, writeScenes(t, trials, true))
	for _, tr := range trials {
		t.Run(tr.scene, func(t *testing.T) {
			t.Parallel()
			copies, _ := tr.playScript(t, mended, tr.after)
			for name, c := range copies {
				text, allowed := strings.TrimPrefix(c.stderr.String(), "distgear: copy 1: signal: killed"), 0
				if tr.tells != "" && strings.Contains(text, tr.tells) {
					allowed = 1
				}
				if strings.Count(text, "distgear:") > allowed {
					t.Errorf("after the advice, copy %s says: %s", name, text)
				}
			}
		})
	}
}

// A trial is a case in progress.
type trial struct {
	adviceCase

	keys   configKeys
	hub    copiedServer // has only the state
	advice string
}

func (c adviceCase) isMeantBy(f check.Finding) bool {
	return (f.Kind == check.Unused || filepath.Base(f.File) == c.scene+".go") && f.Code == c.code
}

// collectAdvice gives each trial the text that a build, a running copy or check prints for its scene.
func collectAdvice(t *testing.T, trials []*trial) {
	var checked, played []*trial
	for _, tr := range trials {
		if tr.before != "" {
			played = append(played, tr)
		}
		if tr.code != "" {
			checked = append(checked, tr)
		} else if tr.before == "" {
			tr.advice = refusalOfBuild(t, writeScenes(t, []*trial{tr}, false))
		}
	}

	// The key inherit changes how a whole program stores pointers, and some scenes would lose their message by it.
	inherits := func(tr *trial) bool { return len(tr.keys["inherit"]) > 0 }
	together := buildCopies(t, writeScenes(t, slices.DeleteFunc(slices.Clone(played), inherits), false))
	t.Run("before", func(t *testing.T) {
		for _, tr := range played {
			t.Run(tr.scene, func(t *testing.T) {
				t.Parallel()
				unmended := together
				if inherits(tr) {
					unmended = buildCopies(t, writeScenes(t, []*trial{tr}, false))
				}

				_, last := tr.playScript(t, unmended, tr.before)
				last.stderr.await(t, tr.says)
				if tr.code == "" {
					last.stderr.await(t, tr.follow) // it may be on a later line
				}
				tr.advice = last.stderr.String()
			})
		}
	})

	findings := checkTrials(t, checked, false)
	for _, tr := range checked {
		switch i := slices.IndexFunc(findings, tr.isMeantBy); {
		case i < 0:
			t.Errorf("%s has no finding %s", tr.scene, tr.code)
		case findings[i].Kind == check.Root: // the command prints the names as a line for the file
			tr.advice = "add " + findings[i].Name + " to roots"
		default:
			tr.advice = findings[i].Do
		}
	}
}

// checkTrials returns the findings of all scenes.
func checkTrials(t *testing.T, trials []*trial, isMended bool) (findings []check.Finding) {
	var together []*trial
	for _, tr := range trials {
		if tr.isCheckedAlone {
			findings = append(findings, checkScenes(t, writeScenes(t, []*trial{tr}, isMended))...)
		} else {
			together = append(together, tr)
		}
	}

	// Many scenes have a constant for their root.
	for _, f := range checkScenes(t, writeScenes(t, together, isMended)) {
		if f.Code != "stored-setting" || slices.ContainsFunc(together, func(tr *trial) bool { return tr.isMeantBy(f) }) {
			findings = append(findings, f)
		}
	}
	return findings
}

// followAdvice changes the trial's settings.
func (tr *trial) followAdvice(t *testing.T) {
	alternative := chooseAlternative(t, tr.advice, tr.follow)
	before := tr.keys.String()
	tr.keys.follow(alternative)
	maps.Copy(tr.keys, parseKeys(tr.chosen))

	// The message about a wrong name has that name and the right one in different clauses.
	wrongName := regexp.MustCompile(`roots: "?([^\s"]+)"? (?:matches nothing.*the nearest names are|may mean) ([^\s,]+)`)
	if m := wrongName.FindStringSubmatch(tr.advice); m != nil {
		tr.keys.remove("roots", m[1])
		tr.keys.add("roots", m[2])
	}
	if strings.Contains(alternative, "begin a new state") {
		tr.hub = copiedServer{}.withNewState(t)
	}

	// A remedy is a setting or a change of the source. With both, either might be of no use.
	isSetting := tr.keys.String() != before
	isChange := mendedLine.Match(sourceOfScene(t, tr.scene).Data)
	if isSetting == isChange {
		t.Errorf("%s: %q changes the settings: %t; the scene changes its source: %t", tr.scene, alternative, isSetting, isChange)
	}
}

// playScript starts copies as the steps name them, and returns them and the one of the last step. The steps are:
//
//	a COMMAND -> ANSWER    copy a gives that answer
//	a COMMAND ~> ANSWER    it does so in the end
//	a COMMAND              it need not answer
//	a start, a run         it starts and need not serve; it starts and ends with exit code 0
//	a stop, a kill         it ends by its own shutdown; it is killed
//	a term                 it gets SIGTERM, and ends with exit code 0
//	a drop                 it is refused, and the later copies drop what its refusal names
func (tr *trial) playScript(t *testing.T, built copiedServer, script string) (copies map[string]*runningCopy, last *runningCopy) {
	s := tr.hub
	s.options.Binary, s.sharing = built.options.Binary, launch.Sharing(tr.keys.write(t, t.TempDir()).Copies)
	if tr.isDeployed {
		s = s.withVariable(protocol.EnvMustJoin + "=DISTGEAR_STATE")
	}

	copies = map[string]*runningCopy{}
	for step := range strings.SplitSeq(script, "; ") {
		name, command, _ := strings.Cut(step, " ")
		if command == "drop" {
			refused := s.spawn(t, tr.scene, name)
			refused.awaitExit(t, protocol.ExitRefused)
			s = s.withDropsOf(t, refused.stderr.String())
			continue
		}

		if command == "start" || command == "run" {
			copies[name] = s.spawn(t, tr.scene, name)
		} else if copies[name] == nil {
			copies[name] = s.start(t, tr.scene, name)
		}
		last = copies[name]

		if request, want, ok := strings.Cut(command, " -> "); ok {
			last.expect(t, request, want)
		} else if request, want, ok := strings.Cut(command, " ~> "); ok {
			testkit.Eventually(t, step, func() bool { return last.ask(request) == want })
		} else {
			last.perform(t, command)
		}
	}
	return copies, last
}

// perform plays a step that has no answer.
func (c *runningCopy) perform(t *testing.T, command string) {
	switch command {
	case "start":
	case "run":
		c.awaitExit(t, 0)
	case "stop":
		c.send(command)
		c.awaitExit(t, 0)
	case "term":
		must(t, c.process.Signal(syscall.SIGTERM))
		c.awaitExit(t, 0)
	case "kill":
		c.kill(t)
	default:
		c.send(command)
	}
}

var mendedLine = regexp.MustCompile(`(?m)^.*// mended:`)

func readAdviceArchive(t *testing.T, name string) *txtar.Archive {
	archive, err := txtar.ParseFile(filepath.Join("testdata", "copies", "advice", name+".txtar"))
	must(t, err)
	return archive
}

func sourceOfScene(t *testing.T, scene string) txtar.File {
	files := slices.Concat(readAdviceArchive(t, "findings").Files, readAdviceArchive(t, "modes").Files, readAdviceArchive(t, "refusals").Files)
	i := slices.IndexFunc(files, func(f txtar.File) bool { return f.Name == scene+".go" })
	if i < 0 {
		t.Fatalf("no archive has %s.go", scene)
	}
	return files[i]
}

// writeScenes returns a folder with the program that has the trials' scenes, and with all their settings.
func writeScenes(t *testing.T, trials []*trial, isMended bool) string {
	program, all := readAdviceArchive(t, "server"), configKeys{}
	for _, tr := range trials {
		source := sourceOfScene(t, tr.scene)
		if isMended {
			source.Data = mendedLine.ReplaceAll(source.Data, nil)
		}
		program.Files = append(program.Files, source)

		// A program has one moment for join. The scenes that name none do not come to it.
		all.addAll(tr.keys)
	}

	dir := t.TempDir()
	must(t, txtar.Write(program, dir))
	all.write(t, dir)
	return dir
}

// checkScenes is `distgear check` in a folder.
func checkScenes(t *testing.T, dir string) []check.Finding {
	s, err := settings.OfFile(filepath.Join(dir, "distgear.yaml"))
	must(t, err)

	options := check.Options{Go: goCommand, Dir: dir, Home: s.Home, Repeat: s.Repeat}
	if c := s.Copies; len(c.Roots) > 0 {
		options.Copies = &check.Copies{
			Roots: c.Roots, Own: c.Own, Shared: c.Shared, Settings: c.Settings, Inherit: c.Inherit, Accept: c.Accept, Join: c.Join,
			Unlocked: c.Unlocked != "", OneActive: c.Active == "one", OwnShutdown: c.Shutdown == "own", Statistics: c.Statistics,
		}
	}

	findings, err := check.Run(t.Context(), options)
	must(t, err)
	return findings
}

// refusalOfBuild returns the error of a build that must fail.
func refusalOfBuild(t *testing.T, dir string) string {
	s, err := settings.OfFile(filepath.Join(dir, "distgear.yaml"))
	must(t, err)
	builder, err := programbuild.New(t.Context(), programbuild.Config{Dir: dir, Stdout: t.Output(), Stderr: t.Output()})
	must(t, err)
	defer builder.Close()

	_, err = builder.ExecutableOfCopies(t.Context(), []string{"."}, programbuild.NamesOf(s.Copies))
	if err == nil {
		t.Fatal("the build has not failed")
	}
	return err.Error()
}
