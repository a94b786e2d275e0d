package status

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// A copyScene is a CopyRecord with a clock, a roster of the state "shop", and the events so far.
type copyScene struct {
	CopyRecord

	now      time.Time
	attached []AttachedCopy
	events   []string
}

func newCopyScene() *copyScene {
	s := &copyScene{now: time.Unix(1e9, 0)}
	s.pass(1)
	return s
}

func (s *copyScene) note(events []CopyEvent) {
	for _, e := range events {
		if e.End == nil {
			s.events = append(s.events, e.Copy.Name+" joins")
		} else {
			s.events = append(s.events, e.Copy.Name+": "+e.End.Describe())
		}
	}
}

// pass compares once a second.
func (s *copyScene) pass(seconds int) {
	for range seconds {
		s.note(s.Compare(s.now, []CopyRoster{{"shop", s.attached}}))
		s.now = s.now.Add(time.Second)
	}
}

func (s *copyScene) attach(numbers ...uint32) {
	s.attached = nil
	for _, n := range numbers {
		s.attached = append(s.attached, AttachedCopy{Process: n, Session: uint64(n), Build: "b", Role: Serving})
	}
}

func (s *copyScene) report(number uint32, c CopyReport) {
	s.note(s.AddReport(s.now, &Report{Program: "shop", Session: uint64(number), Number: number, Name: fmt.Sprint("pod\x1b", number), Copy: &c}))
}

func (s *copyScene) describe(facts map[protocol.Key]LockFacts) *StateCopies {
	state, reports := s.Describe(s.now, CopyRoster{"shop", s.attached})
	state.AddLocks(reports, facts)
	return state
}

func (s *copyScene) expectEvents(t *testing.T, want ...string) {
	t.Helper()
	if slices.Sort(s.events); !slices.Equal(s.events, want) {
		t.Errorf("events: %q, want %q", s.events, want)
	}
	s.events = nil
}

func TestCopyRecord_EachCopyHasOneEnd(t *testing.T) {
	s := newCopyScene()

	// No roster ever has the first. The third is of an older build, and the fourth only compares its build.
	s.report(2, CopyReport{End: &CopyEnd{How: Exited, ExitCode: new(2)}})
	s.attach(3, 4, 5, 6)
	s.report(3, CopyReport{})
	s.report(5, CopyReport{IsCheck: true})
	s.report(6, CopyReport{Drains: true, OneActive: true})
	s.pass(10)
	s.expectEvents(t, "pod 2 joins", "pod 2: exit code 2", "pod 3 joins", "pod 6 joins", "process 4 joins")

	state := s.describe(nil)
	if c := state.Copies; c[0].Silent != 10_000 || c[1].Reports || c[1].Build != "b" || c[3].Role != Draining || !state.WantsStandby {
		t.Errorf("the state is described as %+v", state)
	}

	s.report(6, CopyReport{OneActive: true, End: &CopyEnd{How: Exited, ExitCode: new(0), Orderly: true}})
	s.pass(1)
	s.attach()
	s.pass(10)
	s.expectEvents(t, "pod 3: its launcher has vanished, or was cut off", "pod 6: exit code 0", "process 4: unknown")

	// The link of the lost copy is back.
	s.report(3, CopyReport{End: &CopyEnd{How: Signalled, Signal: "killed"}})
	s.pass(10)
	s.expectEvents(t)
	if state := s.describe(nil); len(state.Ends) != 4 || state.Ends[3].Process != 2 || state.Crashes != 2 {
		t.Errorf("the state is described as %+v", state)
	}

	s.now = s.now.Add(keepEnds)
	if s.pass(1); len(s.Names()) != 0 || s.copies != 0 {
		t.Errorf("after a day, the record has %q and %d copies", s.Names(), s.copies)
	}
}

func TestCopyRecord_CopiesOlderThanTheHubHaveNotJustJoined(t *testing.T) {
	s := newCopyScene()
	s.note(s.AddReport(s.now, &Report{Program: "shop", Session: 2, Number: 2, Age: time.Hour, Copy: new(CopyReport)}))
	s.expectEvents(t)
}

func TestCopyRecord_NamesTheProcessOfACopy(t *testing.T) {
	s := newCopyScene()
	s.attach(2, 3)
	s.pass(1)
	s.AddReport(s.now, &Report{Program: "shop", Session: 2, Number: 2, Name: "web-1", Host: "node-a", Copy: &CopyReport{PID: 4711}})

	for number, want := range map[uint32]string{2: "copy 2 (web-1, process 4711 on node-a)", 3: "copy 3", 4: "copy 4"} {
		if got := s.NameCopy("shop", number); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRecord_IgnoresReportsOfCopies(t *testing.T) {
	var rec Record
	rec.AddReport(time.Now(), &Report{Program: "shop", Session: 1, Number: home, Copy: new(CopyReport)})
	if len(rec.runs) != 0 {
		t.Error("an older hub would take a copy for a run")
	}
}

func TestCopyRecord_IsBounded(t *testing.T) {
	s := newCopyScene()
	for n := range uint32(3 * maxRecordedStates) {
		s.report(n+2, CopyReport{End: &CopyEnd{How: Lost}})
		s.AddReport(s.now, &Report{Program: fmt.Sprint(n), Session: 1, Number: 2, Copy: &CopyReport{End: &CopyEnd{How: Lost}}})
		if n%256 == 0 {
			s.pass(4)
		}
	}
	if state := s.describe(nil); len(state.Ends) != maxEnds || state.Crashes != 3*maxRecordedStates || len(s.Names()) != maxRecordedStates {
		t.Errorf("%d ends, %d crashes, %d states", len(state.Ends), state.Crashes, len(s.Names()))
	}
}

func TestCopyRecord_KeepsLittleOfLargeReports(t *testing.T) {
	s, large := newCopyScene(), make([]byte, maxDiagnosis)
	keptBytes := func() (size int) {
		for _, c := range s.states["shop"].copies {
			if size += len(c.report.Diagnosis); c.report.End != nil {
				size += len(c.report.End.Name)
			}
		}
		return size
	}

	s.report(1, CopyReport{End: &CopyEnd{CopyIdentity: CopyIdentity{Name: string(large)}}})
	const fitting = maxDiagnoses / maxDiagnosis
	for range 2 {
		for n := range uint32(2 * fitting) {
			s.report(n+2, CopyReport{Diagnosis: large})
		}
	}
	if s.attach(2 * fitting); keptBytes() != maxDiagnoses || !s.describe(nil).More {
		t.Errorf("%d bytes are kept, and the state is described as %+v", keptBytes(), s.describe(nil))
	}

	// The copies that are gone make room, and so does a drop.
	s.pass(10)
	s.report(2*fitting, CopyReport{Diagnosis: large})
	if keptBytes() != maxDiagnosis || s.describe(nil).More {
		t.Errorf("%d bytes are kept of one copy", keptBytes())
	}
	if s.Forget("shop"); s.diagnoses != 0 || s.copies != 0 {
		t.Errorf("%d bytes of %d copies count after the drop", s.diagnoses, s.copies)
	}
}

func diagnosisOf(locks ...protocol.LongLock) CopyReport {
	var w protocol.Writer
	w.Diagnosis(&protocol.Diagnosis{Locks: locks})
	return CopyReport{Diagnosis: w}
}

func TestLongLocks_OlderBuildsAreNamed(t *testing.T) {
	s := newCopyScene()
	s.attach(2, 3, 4)
	x, y := protocol.Key{Object: 1}, protocol.Key{Object: 2}
	s.report(2, diagnosisOf(
		protocol.LongLock{Key: x, Waiting: 1, Waiters: []protocol.LockUser{{Goroutine: 7, Count: 1, For: 5000}}},
		protocol.LongLock{Key: y, Holders: []protocol.LockUser{{Goroutine: 7, For: 6000, WaitsFor: x}}},
	))
	s.report(4, CopyReport{Diagnosis: []byte{0, 0, 200}}) // cut off
	s.pass(1)

	held := s.describe(map[protocol.Key]LockFacts{x: {Keepers: []uint32{3}, Askers: []uint32{2}}, y: {Keepers: []uint32{2}, Askers: []uint32{3}}}).Held
	if l := held[0]; l.For != 7000 || l.Waiting != 1 || l.Waiters[0].Copy != "process 3" || l.Holders[0].WaitsFor != held[1].ID || l.Deadlock {
		t.Errorf("the lock that the new build holds: %+v", l)
	}
	if l := held[1]; l.For != 6000 || len(l.Holders) != 1 || !strings.Contains(l.Holders[0].Doing, "older build") {
		t.Errorf("the lock that the old build holds: %+v", l)
	}
}

func TestLongLocks_TheLargestAnswerFitsIntoAMessage(t *testing.T) {
	s, text := newCopyScene(), strings.Repeat("x", protocol.LongestPlace)
	users := slices.Repeat([]protocol.LockUser{{At: text, NowAt: text, Doing: text}}, protocol.MostLockUsers)
	for n := range uint32(2 * maxListedCopies) {
		var locks []protocol.LongLock
		for i := range uint32(2) {
			locks = append(locks, protocol.LongLock{Key: protocol.Key{Object: uint64(n%100 + i)}, Holders: users, Waiters: users})
		}
		report := diagnosisOf(locks...)
		report.Version = text
		s.AddReport(s.now, &Report{Program: "shop", Session: uint64(n), Number: n, Name: text, Host: text, Build: text, Copy: &report})
		s.attached = append(s.attached, AttachedCopy{Process: n, Session: uint64(n)})
	}

	state := s.describe(nil)
	if encoded, err := json.Marshal(state); err != nil || len(encoded) > 700<<10 || !state.More {
		t.Errorf("%d bytes, more: %v, %v", len(encoded), state.More, err)
	}
}
