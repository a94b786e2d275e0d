package hub_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/testnats"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func joinAsOperator(t *testing.T, run relay.Config) *distgear.Node {
	t.Helper()
	n, err := distgear.Join(within(t), distgear.Config{Hub: run.Hub, Token: run.Token, Logger: quiet()})
	succeed(t, err)
	t.Cleanup(func() { _ = n.Leave(within(t)) })
	return n
}

// awaitRun returns the hub's description of a run once that meets a condition.
func awaitRun(t *testing.T, n *distgear.Node, name, what string, met func(*status.Run) bool) (run status.Run) {
	t.Helper()
	testkit.Eventually(t, what, func() bool {
		answer, err := nodeapi.Of(n).Inspect(t.Context(), ledger.Query{What: ledger.Programs, ID: name})
		if err != nil || len(answer.Programs.Programs) == 0 {
			return false
		}
		run = answer.Programs.Programs[0]
		return met(&run)
	})
	return run
}

// hasNamed returns the condition that a run has so many processes, which have all reported.
func hasNamed(processes int) func(*status.Run) bool {
	return func(run *status.Run) bool {
		return len(run.Processes) == processes && !slices.ContainsFunc(run.Processes, func(p status.Process) bool { return p.Name == "" })
	}
}

// expectStop stops a run once all its processes have reported, and checks what they learn.
func expectStop(t *testing.T, n *distgear.Node, name string, processes ...relayed) {
	t.Helper()
	run := awaitRun(t, n, name, "the reports of all processes", hasNamed(len(processes)))
	testkit.Eventually(t, "a hub takes the order", func() (ordered bool) {
		request := status.StopRequest{Name: name, ID: run.ID, By: "anna", Reason: "wrong\ninput"}
		err := nodeapi.Of(n).AskHub(t.Context(), ledger.KindStopProgram, request, &ordered)
		return err == nil && ordered || isDone(processes[0]) // the answer may have been lost
	})

	for _, p := range processes {
		p.expectResult(t, protocol.ExitFatal, "distgear: the run was stopped by anna: wrong input\n", nil)
	}
	awaitRun(t, n, name, "the stop and the end", func(run *status.Run) bool {
		return run.ExitCode != nil && run.Events[len(run.Events)-2].Kind == status.Stopped
	})
}

func isDone(p relayed) bool {
	select {
	case <-p.Done():
		return true
	default:
		return false
	}
}

func TestProgramStatus_TimelineNamesTheProcesses(t *testing.T) {
	t.Parallel()
	inMemoryAndDurable(t, func(t *testing.T, h *programHub) {
		n := joinAsOperator(t, h.run)
		named := func(name, host string) relay.Config {
			cfg := h.run
			cfg.ProcessName, cfg.Host, cfg.Awaited = name, host, 2
			cfg.Load = func() (time.Duration, int64) { return time.Second, 1 << 20 }
			return cfg
		}

		home, leaver := attachPair(t, named("", "h1"), named("north", "h2"))
		activity := protocol.Activity{Locks: []protocol.Lock{{Name: "main.jobs", Channel: true, Moves: 3, Waited: 1_500_000}}}
		home.Send(protocol.Message{Kind: protocol.Report, Body: activity.Append(new(protocol.Usage).Append(nil))})
		run := awaitRun(t, n, "render", "home's activity", func(run *status.Run) bool { return len(run.Locks) > 0 && run.Processes[0].Sent > 0 })
		if p := run.Processes[0]; run.State != status.Waiting || run.Durable != h.run.Durable || run.Build != "one" ||
			run.Locks[0] != (status.Lock{Name: "main.jobs", Kind: "channel", Moves: 3, Waited: 1.5}) || p.CPUTime != 1000 || p.Memory != 1<<20 || p.Received == 0 {
			t.Errorf("the run is %+v", run)
		}

		victim := attachProcess(t, named("south", "h3"))
		awaitRun(t, n, "render", "the second member", func(run *status.Run) bool { return run.State == status.Running && hasNamed(3)(run) })
		leaver.Leave()
		leaver.Left()
		victim.Leave() // it is killed before it can
		victim.Lost()
		home.End(3, "panic: no\n\ngoroutine 1")

		var texts []string
		for _, e := range awaitRun(t, n, "render", "the end", func(run *status.Run) bool { return run.ExitCode != nil && len(run.Events) == 6 }).Events {
			texts = append(texts, e.Text)
		}
		slices.Sort(texts) // the test may stand still between an event and its report
		const want = `process 1 (h1) began the run
process 2 (north on h2) joined
process 2 (north on h2) left
process 3 (south on h3) joined
process 3 (south on h3) was lost
the run ended with exit code 3: panic: no`
		if got := strings.Join(texts, "\n"); got != want {
			t.Errorf("the timeline has\n%s", got)
		}
	})
}

func TestProgramStatus_AMemberLearnsTheNameOfALostProcess(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	n, named := joinAsOperator(t, h.run), h.run
	named.ProcessName, named.Host = "north", "h1"
	home, member := attachPair(t, named, h.run)
	awaitRun(t, n, "render", "both processes", hasNamed(2))

	home.End(protocol.ExitFatal, "distgear: process 1 was lost\n")
	testkit.Receive(t, "the end of the run", member.Done())
	member.Left()
	if _, text := member.Result(); text != "distgear: process 1 (north on h1) was lost\n" {
		t.Errorf("the member's launcher gets %q", text)
	}
}

func TestProgramStatus_CutHomeIsLost(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	n, link := joinAsOperator(t, h.run), testnats.NewLink(t, h.cfg.Listen)
	h.run.Hub, h.run.TTL = link.Addr(), testkit.ShortTTL
	attachProcess(t, h.run)
	awaitRun(t, n, "render", "home's report", hasNamed(1))

	link.Cut()
	awaitRun(t, n, "render", "the loss", func(run *status.Run) bool { return run.State == status.Ended && run.Processes[0].State == status.Lost })
}

func TestProgramStatus_Stop(t *testing.T) {
	t.Parallel()
	inMemoryAndDurable(t, func(t *testing.T, h *programHub) {
		home, member := attachPair(t, h.run, h.run)
		expectStop(t, joinAsOperator(t, h.run), "render", home, member)
		home.Expect(protocol.End)
	})
}

func TestProgramStatus_StopAfterATakeOver(t *testing.T) {
	t.Parallel()
	hubs := threeHubs(t)
	run := relay.Config{Hub: hubs[0].URL() + "," + hubs[1].URL() + "," + hubs[2].URL(), Name: "render", Build: "one", Durable: true, TTL: 3 * testkit.TTL}
	home, member := attachPair(t, run, run)

	hubs[max(slices.IndexFunc(hubs, (*hub.Hub).Writer), 0)].Close()
	expectStop(t, joinAsOperator(t, run), "render", home, member)
}
