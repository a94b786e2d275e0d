package trial

import (
	"context"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/witness"
	"github.com/distgear/distgear/internal/test/testkit"
)

// useAll starts a trial that reports each change as a fault, and gives each copy a request.
func (b *bench) useAll(strict bool) *bench {
	b.config.Strict = strict
	b.config.Explain = func(changes []witness.Change) (lines []string) {
		for _, c := range changes {
			lines = append(lines, "lost "+c.String())
		}
		return lines
	}
	b.start()
	b.ask(b.config.Options.Processes)
	return b
}

func (b *bench) ask(requests int) {
	for range requests {
		response, err := b.client.Get("http://" + b.front)
		if err != nil {
			b.t.Fatal(err)
		}
		response.Body.Close()
	}
}

func TestRun_ReportsPrivateState(t *testing.T) {
	for name, c := range map[string]struct {
		mode   string
		strict bool
		exit   int
		text   string
	}{
		"none":           {"http", true, 0, "changed no state outside the roots"},
		"reported":       {"counts", false, 0, "distgear: lost main.count\n"},
		"strict":         {"counts", true, ExitFailed, "state that they would lose"},
		"unseen":         {"blind", false, 0, "cannot look at the private memory"},
		"unseen, strict": {"blind", true, ExitUnproven, "private memory of a copy is unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, c.mode).useAll(c.strict).finish(0)
			b.expect(c.exit, c.text)
			if n := strings.Count(b.String(), "lost main.count"); n > 1 {
				t.Errorf("the change is reported %d times", n)
			}
		})
	}
}

func TestObserve_RunsTwiceAndKillsEachCopy(t *testing.T) {
	b := newBench(t, "counts")
	var survey Survey
	go func() {
		defer close(b.done)
		survey, b.err = Observe(context.Background(), b.config)
	}()

	b.await("testing " + b.front)
	b.ask(1)
	b.finish(3).await("running the command again")
	b.finish(0)
	testkit.Receive(t, "the end of the survey", b.done)

	b.expect(0, "kill copy 1", "kill copy 2", "kill copy 3")
	if survey.Exit != 3 || !survey.HasClients || survey.Failure != nil || len(survey.First) != 1 || len(survey.Repeat) != 1 {
		t.Errorf("the survey is %+v", survey)
	}
}

func TestObserve_ReportsASuccessorThatFails(t *testing.T) {
	b := newBench(t, "once:DIR/started")
	b.config.Command = ""
	survey, err := Observe(context.Background(), b.config)
	if err != nil || survey.Failure == nil || !strings.Contains(survey.Failure.Error(), "exit code 9") {
		t.Errorf("Observe returns %+v, %v", survey, err)
	}
}
