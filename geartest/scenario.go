package geartest

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// A Scenario is a self-checking program that several nodes run concurrently. [RunScenarios] runs it with
// and without faults.
type Scenario struct {
	Name string

	// Setup, if not nil, is called once before Run.
	Setup func(ctx context.Context, n *distgear.Node) error

	// Run is called concurrently for each Part. It returns an error for any response that the faults
	// of the Mode do not explain.
	Run func(ctx context.Context, p *Part) error

	// Verify, if not nil, is called after all parts have returned. In a cluster it gets a new node.
	// In modes that kill hubs, one more hub is killed first.
	Verify func(ctx context.Context, t testing.TB, n *distgear.Node)

	Modes []Mode // the modes to run in; nil means all
}

// A Part is one node's part in a scenario.
type Part struct {
	Node  *distgear.Node
	Index int        // 0 … Count-1
	Count int        // number of parts; with OnOneNode they share a node
	Mode  Mode       // in Tiny, a scenario should make its objects as small as possible
	Rand  *rand.Rand // this part's own, derived from the seed; not for concurrent use

	faultsOver *atomic.Bool
}

// Going reports whether the period of faults has not ended yet. Run typically repeats its work
// while Going returns true, or a fixed number of times.
func (p *Part) Going() bool { return !p.faultsOver.Load() }

// Mode selects the faults that occur while scenarios run.
type Mode string

// The modes. Only Calm and Tiny apply to a node that is alone.
const (
	Calm       Mode = "calm"       // no faults
	Tiny       Mode = "tiny"       // no faults, and minimal sizes; see Part.Mode
	Cuts       Mode = "cuts"       // links between nodes and the hub are cut for 100 ms, and half the time reset
	Isolations Mode = "isolations" // one node is cut off until its session is lost; the others continue
	Restarts   Mode = "restarts"   // the hub, which has its ledger on disk, is killed and started again
	Absences   Mode = "absences"   // like Restarts, but the hub stays down until all sessions are lost
	Failovers  Mode = "failovers"  // one of three hubs is killed, or frozen; some seconds later it comes back
)

// Placement is where the nodes of a scenario are.
type Placement string

// The placements.
const (
	OnOneNode   Placement = "alone"     // all parts are goroutines that share a node that is alone
	OnNodes     Placement = "nodes"     // each part has a node of its own, in the test's process
	InProcesses Placement = "processes" // each part is a child process that runs a ScenarioRole
)

// Matrix says in which placements and modes scenarios run, and for how long.
type Matrix struct {
	Placements []Placement   // nil means all; InProcesses needs a Role
	Modes      []Mode        // nil means all; InProcesses has only Calm, Restarts and Failovers
	Role       string        // the name of the ScenarioRole in Main's Roles; empty skips InProcesses
	Count      int           // number of parts; zero means 3
	Seed       uint64        // seeds all choices, and is logged on failure; zero means random
	Least      time.Duration // minimum duration of a run; zero means 300 ms
	Faults     int           // number of faults, in modes that have any; zero means 3
	Every      time.Duration // pause before each fault; zero means 500 ms
}

// scenarioTimeout is how long Run and Verify may take beyond the durations in the Matrix.
const scenarioTimeout = 2 * time.Minute

// RunScenarios runs scenarios in a subtest for each placement and mode that applies. The scenarios
// run concurrently, so their objects need distinct names. Each function in makes must return a new
// Scenario on every call. Child processes create their own instances, so parts can share state
// only through shared objects.
//
//	geartest.RunScenarios(t, geartest.Matrix{Role: "bank"}, transfers)
//
// A seed reproduces the random choices (Part.Rand, which link, which hub), but not the scheduling.
func RunScenarios(t *testing.T, m Matrix, makes ...func() Scenario) {
	t.Helper()
	m.Count, m.Least = cmp.Or(m.Count, 3), cmp.Or(m.Least, 300*time.Millisecond)
	m.Faults, m.Every = cmp.Or(m.Faults, 3), cmp.Or(m.Every, 500*time.Millisecond)
	m.Seed = cmp.Or(m.Seed, rand.Uint64()>>1)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the seed was %d", m.Seed)
		}
	})

	modes := map[Placement][]Mode{
		OnOneNode:   {Calm, Tiny},
		OnNodes:     {Calm, Tiny, Cuts, Isolations, Restarts, Absences, Failovers},
		InProcesses: {Calm, Restarts, Failovers},
	}
	for _, p := range []Placement{OnOneNode, OnNodes, InProcesses} {
		if m.Placements != nil && !slices.Contains(m.Placements, p) || p == InProcesses && m.Role == "" {
			continue
		}
		for _, mode := range modes[p] {
			if m.Modes != nil && !slices.Contains(m.Modes, mode) {
				continue
			}
			if all := scenariosFor(mode, makes); len(all) > 0 {
				t.Run(string(p)+"/"+string(mode), func(t *testing.T) { m.run(t, p, mode, all) })
			}
		}
	}
}

// scenariosFor creates the scenarios and returns those that apply to mode.
func scenariosFor(mode Mode, makes []func() Scenario) []Scenario {
	var all []Scenario
	for _, newScenario := range makes {
		if s := newScenario(); s.Modes == nil || slices.Contains(s.Modes, mode) {
			all = append(all, s)
		}
	}
	return all
}

// run runs scenarios in one placement and mode.
func (m *Matrix) run(t *testing.T, placement Placement, mode Mode, all []Scenario) {
	bed := newTestbed(t, m, placement, mode)
	ctx, cancel := context.WithTimeout(t.Context(), scenarioTimeout+m.Least+time.Duration(m.Faults)*(m.Every+10*time.Second))
	defer cancel()

	failed := make([]error, len(all))
	first := bed.nodes
	if placement == InProcesses {
		first = []*distgear.Node{bed.join("setup")}
	}
	for i, s := range all {
		if s.Setup != nil {
			failed[i] = s.Setup(ctx, first[0])
		}
	}

	over := &atomic.Bool{}
	var awaitParts func()
	if placement == InProcesses {
		awaitParts = bed.runProcesses(all, failed)
	} else {
		var wg sync.WaitGroup
		var mu sync.Mutex
		for i := range m.Count {
			wg.Go(func() {
				for j, err := range runParts(ctx, all, Part{Node: bed.nodes[i], Index: i, Count: m.Count, Mode: mode, faultsOver: over}, m.Seed) {
					mu.Lock()
					failed[j] = errors.Join(failed[j], err)
					mu.Unlock()
				}
			})
		}
		awaitParts = wg.Wait
	}

	began := time.Now()
	bed.injectFaults()
	over.Store(true)
	last := time.Now()
	awaitParts()
	t.Logf("faults were injected for %v, and it took %v until all was done", last.Sub(began).Round(time.Millisecond), time.Since(last).Round(time.Millisecond))

	bed.killWriter()
	fresh := bed.nodes
	if placement != OnOneNode {
		fresh = []*distgear.Node{bed.join("verifier")}
	}
	for i, s := range all {
		t.Run(s.Name, func(t *testing.T) {
			if failed[i] != nil {
				t.Errorf("%v\nthe seed was %d", failed[i], m.Seed)
			}
			if s.Verify != nil {
				s.Verify(ctx, t, fresh[0])
			}
		})
	}
}

// runParts runs one node's part of all scenarios, and returns the error of each.
func runParts(ctx context.Context, all []Scenario, p Part, seed uint64) []error {
	failed := make([]error, len(all))
	var wg sync.WaitGroup
	for j, s := range all {
		p := p
		p.Rand = rand.New(rand.NewPCG(seed, uint64(p.Index)<<32|uint64(j)))
		wg.Go(func() {
			defer func() {
				if r := recover(); r != nil {
					failed[j] = fmt.Errorf("part %d: panic: %v\n%s", p.Index, r, debug.Stack())
				}
			}()
			if err := s.Run(ctx, &p); err != nil {
				failed[j] = fmt.Errorf("part %d: %w", p.Index, err)
			}
		})
	}
	wg.Wait()
	return failed
}

// The lines that the test exchanges with a process that runs parts.
const (
	overWord = "over" // to the child: the faults have ended
	ranWord  = "ran " // from the child, followed by its errors as JSON
)

// ScenarioRole returns a role for [Main] that runs one part of each of the given scenarios.
func ScenarioRole(makes ...func() Scenario) func(ctx context.Context, args []string) error {
	return func(ctx context.Context, args []string) error {
		n, err := distgear.Join(ctx, distgear.Config{}) // configured by the environment
		if err != nil {
			return err
		}

		p := Part{Node: n, faultsOver: &atomic.Bool{}}
		var seed uint64
		if len(args) != 4 {
			return errors.New("the arguments are index, count, mode and seed")
		}
		p.Index, _ = strconv.Atoi(args[0])
		p.Count, _ = strconv.Atoi(args[1])
		p.Mode = Mode(args[2])
		seed, _ = strconv.ParseUint(args[3], 10, 64)
		all := scenariosFor(p.Mode, makes)

		go func() { // until the process ends: reading standard input cannot be interrupted
			for in := bufio.NewScanner(os.Stdin); in.Scan(); {
				if in.Text() == overWord {
					p.faultsOver.Store(true)
				}
			}
		}()
		Ready()

		failures := []string{}
		for j, err := range runParts(ctx, all, p, seed) {
			if err != nil {
				failures = append(failures, all[j].Name+": "+err.Error())
			}
		}
		text, err := json.Marshal(failures)
		fmt.Println(ranWord + string(text))

		<-ctx.Done()
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), defaultTimeout)
		defer cancel()
		return errors.Join(err, nodeapi.IgnoreDropped(n.Leave(ctx)))
	}
}

// runProcesses starts a process for each part. The function that it returns ends the parts, waits
// for them, and adds their errors to failed.
func (bed *testbed) runProcesses(all []Scenario, failed []error) func() {
	var ps []*Process
	for i := range bed.matrix.Count {
		ps = append(ps, Start(bed.t, Child{Role: bed.matrix.Role, Args: []string{
			strconv.Itoa(i), strconv.Itoa(bed.matrix.Count), string(bed.mode), strconv.FormatUint(bed.matrix.Seed, 10),
		}, Env: []string{"DISTGEAR_NAME=part-" + strconv.Itoa(i), "DISTGEAR_HUB=" + bed.hubURL(), "DISTGEAR_TTL=" + bed.ttl().String()}}))
	}

	return func() {
		bed.t.Helper()
		for _, p := range ps {
			p.Say(overWord)
		}
		for i, p := range ps {
			var failures []string
			if err := json.Unmarshal([]byte(p.Line(ranWord)), &failures); err != nil {
				bed.t.Errorf("part %d: %v", i, err)
			}
			for _, s := range failures {
				j := slices.IndexFunc(all, func(sc Scenario) bool { return strings.HasPrefix(s, sc.Name+": ") })
				failed[max(j, 0)] = errors.Join(failed[max(j, 0)], errors.New(s))
			}
		}

		// A part may need the nodes of the others, so none leaves before all parts have returned.
		for i, p := range ps {
			if err := p.Stop(); err != nil {
				bed.t.Errorf("part %d: %v", i, err)
			}
		}
	}
}
