package status

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"
)

// A history feeds a Record with the reports and rosters of the program "p".
type history struct {
	Record

	t   *testing.T
	now time.Time
}

func newHistory(t *testing.T) *history { return &history{t: t, now: time.Unix(1e9, 0)} }

func (h *history) pass(d time.Duration) { h.now = h.now.Add(d) }

// report adds a report of the process whose number is the last digit of its session.
func (h *history) report(session uint64, state string) {
	h.pass(time.Millisecond)
	h.AddReport(h.now, &Report{Program: "p", Session: session, Number: uint32(session % 10), Name: "n", Host: "h", State: state})
}

func (h *history) compare(sessions ...uint64) {
	var rosters []Roster
	if len(sessions) > 0 {
		rosters = []Roster{{Program: "p", Sessions: map[uint32]uint64{}}}
	}
	for _, session := range sessions {
		rosters[0].Sessions[uint32(session%10)] = session
	}
	h.Compare(h.now, rosters)
}

// expect compares the state of the run, those of its processes, and the kinds of its events.
func (h *history) expect(want string) {
	h.t.Helper()
	run, _ := h.Find("p")
	got := run.State + ":"
	for _, p := range run.Processes {
		got += fmt.Sprintf(" %d=%s", p.Number, p.State)
	}
	got += ";"
	for _, e := range run.Events {
		got += " " + e.Kind
	}
	if got != want {
		h.t.Fatalf("got  %s\nwant %s", got, want)
	}
}

func TestRecord_SilentProcessIsLostUntilItReports(t *testing.T) {
	h := newHistory(t)
	h.report(11, Alive)
	h.report(12, Alive)

	h.compare(11)
	h.expect("running: 1=alive 2=alive; began joined")
	h.pass(maxSilence)
	h.compare(11)
	h.expect("running: 1=alive 2=lost; began joined lost")
	h.compare()
	h.expect("ended: 1=lost 2=lost; began joined lost lost ended")

	h.report(11, Alive)
	h.report(12, Alive)
	h.expect("running: 1=alive 2=alive; began joined")
}

func TestRecord_LossThatEndsTheRunComesFirst(t *testing.T) {
	h := newHistory(t)
	for _, session := range []uint64{11, 12, 13, 14} {
		h.report(session, Alive)
	}
	h.pass(maxSilence)
	h.report(13, Alive)
	h.report(14, Alive)

	h.report(11, Ended)
	h.report(13, Lost)
	h.expect("ended: 1=ended 2=lost 3=lost 4=ended; began joined joined joined lost lost ended")
}

func TestRecord_CauseNamesTheProcess(t *testing.T) {
	for cause, want := range map[string]string{
		"process 2 was lost":       "process 2 (n on h) was lost",
		"process 21 was lost":      "process 21 was lost",
		"process 2 (n on h) fails": "process 2 (n on h) fails",
	} {
		h := newHistory(t)
		h.report(11, Alive)
		h.report(12, Lost)
		h.AddReport(h.now, &Report{Program: "p", Session: 11, Number: home, State: Ended, Cause: cause})
		if run, _ := h.Find("p"); run.Cause != want {
			t.Errorf("the cause is %q, want %q", run.Cause, want)
		}
	}
}

func TestRecord_RunsOfOneNameStayApart(t *testing.T) {
	h := newHistory(t)
	h.report(11, Alive)
	h.report(12, Alive)
	h.report(11, Ended)

	h.report(23, Alive)
	h.compare(11, 12)
	h.expect("ended: 1=ended 2=ended; began joined ended")

	h.report(21, Alive)
	h.report(12, Ended)
	h.compare(11, 12)
	h.report(23, Alive)
	h.expect("running: 1=alive 3=alive; began joined")

	if h.Stop(h.now, StopRequest{Name: "p", ID: "b"}) {
		t.Error("a late request has stopped the next run")
	}
}

func TestRecord_RunWithoutReports(t *testing.T) {
	h := newHistory(t)
	h.compare(11, 12, 13)
	h.compare(11, 13)
	h.expect("running: 1=alive 2=left 3=alive; began joined joined left")
	if run, _ := h.Find("p"); run.Reports || h.Stop(h.now, StopRequest{Name: "p", ID: run.ID}) {
		t.Errorf("a run without reports can be stopped: %+v", run)
	}

	h.compare()
	h.expect("ended: 1=ended 2=left 3=ended; began joined joined left ended")
	h.pass(keepEnded + time.Second)
	h.compare()
	h.expect(":;")
}

func TestRecord_SamplesAreRates(t *testing.T) {
	h := newHistory(t)
	for second := range int64(maxSamples + 50) {
		age := time.Duration(second) * time.Second
		h.AddReport(h.now.Add(age), &Report{Program: "p", Session: 1, Number: 1, State: Alive, Age: age, CPU: age * 3 / 2, Memory: 5, Sent: 10 * second, Received: 20 * second})
	}

	run, _ := h.Find("p")
	p, want := run.Processes[0], Sample{h.now.Add(50 * time.Second).UTC(), 1.5, 5, 10, 20}
	if len(p.Samples) != maxSamples || p.Samples[0] != want || p.CPU != 1.5 {
		t.Errorf("%d samples from %+v, and CPU %v", len(p.Samples), p.Samples[0], p.CPU)
	}
}

func TestRecord_IsBoundedAndPrintable(t *testing.T) {
	h := newHistory(t)
	long := "a\x1b[2J\n\xff" + strings.Repeat("<", 1000) // JSON takes six bytes for each
	statements := make([]Statement, 2*maxStatements)
	for i := range statements {
		statements[i] = Statement{Name: long, Place: long, Why: long, Ran: make([]Share, 100)}
	}
	for number := uint32(1); number < maxProcesses+10; number++ {
		report := Report{Program: "p", Session: uint64(number), Number: number, Name: long, Host: "h" + long, State: Alive, Age: time.Second}
		if number == home {
			report.Statements = statements
		}
		h.AddReport(h.now, &report)
	}
	for i := range 2 * maxRuns {
		h.AddReport(h.now, &Report{Program: fmt.Sprint(i), Session: 1, Number: 1, State: Ended})
	}

	run, found := h.Find("p")
	if !found || len(h.runs) != maxRuns || len(h.runs["p"].processes) != maxProcesses || len(run.Statements) != maxStatements {
		t.Fatalf("%d runs, of which the live one has %d statements", len(h.runs), len(run.Statements))
	}
	if name := run.Processes[0].Name; !strings.HasPrefix(name, "a [2J <") || len(name) > maxName {
		t.Errorf("the name is %q", name)
	}
	for _, answer := range []any{run, h.List("", 1000)} {
		if data, err := json.Marshal(answer); err != nil || len(data) > maxAnswer+1000 {
			t.Errorf("%T has %d bytes, %v", answer, len(data), err)
		}
	}
}
