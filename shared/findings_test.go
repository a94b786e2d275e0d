package shared

import (
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/tasks"
)

// TestHealth_Findings checks the findings and notes for answers of the hub.
func TestHealth_Findings(t *testing.T) {
	skew := func(d time.Duration) *int64 { n := int64(d); return &n }
	for want, change := range map[string]func(*ledger.HubStatus){
		"":                   func(*ledger.HubStatus) {},
		"no-ledger":          func(s *ledger.HubStatus) { s.Ledger.Open = false },
		"trouble no-standby": func(s *ledger.HubStatus) { s.Ledger.Trouble, s.Ledger.Standbys = "no quorum", 0 },
		"no-standby":         func(s *ledger.HubStatus) { s.Ledger.Standbys = 1 },
		"behind":             func(s *ledger.HubStatus) { s.Ledger.Behind = []string{"h3"} },
		"level": func(s *ledger.HubStatus) {
			s.Ledger.Level, s.Ledger.HubLevels[2].Level = proto.MinLevel, proto.MinLevel
		},
		"one-hub level": func(s *ledger.HubStatus) {
			s.Peers, s.Ledger.Level, s.Ledger.HubLevels = 0, proto.MinLevel, []ledger.HubLevel{{Name: "h", Level: proto.MinLevel}}
			s.Ledger.Standbys = 0
		},
		"directory": func(s *ledger.HubStatus) {
			s.Directories = []ledger.DirectoryProblem{{Hub: "h2", What: "is wrong", Do: "mend it"}}
		},
		"restored": func(s *ledger.HubStatus) { s.Ledger.Outlived = []string{"a"} },
		"one-hub":  func(s *ledger.HubStatus) { s.Peers, s.Ledger.Standbys = 0, 0 },
		"memory":   func(s *ledger.HubStatus) { s.Ledger.Tier = "memory" },
		"skew":     func(s *ledger.HubStatus) { s.Nodes[0].Skew = skew(-501 * time.Millisecond) },
		"version":  func(s *ledger.HubStatus) { s.Nodes[0].Version = "0.0.9" },
		"suspect":  func(s *ledger.HubStatus) { s.Nodes[0].State = "suspect" },
		"suspect skew version": func(s *ledger.HubStatus) {
			s.Nodes[0] = ledger.NodeStatus{Name: "n", State: "suspect", Version: "2", Skew: skew(time.Hour)}
		},
	} {
		s := &ledger.HubStatus{Name: "h", Version: "1", Peers: 3, Nodes: []ledger.NodeStatus{
			{Name: "a", State: "alive", Version: "1", Skew: skew(499 * time.Millisecond)},
			{Name: "b", State: "alive", Version: "1"},
			{Name: "c", State: "lost", Version: "0", Skew: skew(time.Hour)},
		}, Ledger: ledger.LedgerStatus{Open: true, Tier: "file, synced always", Replicas: 3, Standbys: 2}}
		const level = proto.MaxLevel
		s.Ledger.Level, s.Ledger.HubLevels = level, []ledger.HubLevel{{Name: "h", Level: level}, {Name: "h2", Level: level}, {Name: "h3", Level: level}}
		change(s)
		var h Health
		h.setStatus(s)
		h.checkCluster()
		var codes []string
		for _, f := range append(h.Findings, h.Notes...) {
			codes = append(codes, f.Code)
			if f.What == "" || f.Do == "" {
				t.Errorf("%+v", f)
			}
		}
		if got := strings.Join(codes, " "); got != want {
			t.Errorf("%q, not %q", got, want)
		}
	}
}

// TestHealth_Work: the advice for a durable run treats it as a run, not as a task. A ledger in memory is a
// finding only if it has durable work.
func TestHealth_Work(t *testing.T) {
	of := func(name, node string, s proto.ExecutorState) tasks.ExecutorInfo {
		s.Name = name
		return tasks.ExecutorInfo{ExecutorState: s, Node: node}
	}
	for _, c := range []struct {
		codes, says string
		e           tasks.ExecutorInfo
	}{
		{"", "", of("pics", "", proto.ExecutorState{Ended: 3})},
		{"", "", of("pics", "n1", proto.ExecutorState{Leased: 1, Workers: 1})},
		{"memory", "--dir DIR", of("pics", "", proto.ExecutorState{Leased: 1, Workers: 1})},
		{"parked memory", "distgear tasks retry pics ID", of("pics", "", proto.ExecutorState{Parked: 1})},
		{"no-worker", "call its Work", of("pics", "n1", proto.ExecutorState{Ready: 1})},
		{"parked memory", "distgear runs adopt ID", of(durableEvents, "", proto.ExecutorState{Parked: 1, Workers: 1})},
		{"no-worker memory", "start a program that handles order, trip", of(durableEvents, "", proto.ExecutorState{Ready: 2, Unserved: []string{"order", "trip"}})},
		{"no-worker memory", "distgear runs list --state waiting", of(durableEvents, "", proto.ExecutorState{Delayed: 2})},
	} {
		var h Health
		h.addNote("memory", "the ledger is in memory", "distgear hub --dir DIR")
		all := []tasks.ExecutorInfo{c.e}
		h.checkExecutors(all)
		h.checkDurableInMemory(all)
		var codes []string
		text := ""
		for _, f := range h.Findings {
			codes = append(codes, f.Code)
			text += f.What + ": " + f.Do + "\n"
		}
		if got := strings.Join(codes, " "); got != c.codes || !strings.Contains(text, c.says) {
			t.Errorf("%+v: %q, not %q: %s", c.e, got, c.codes, text)
		}
		if c.e.Name == durableEvents && strings.Contains(text, "distgear tasks") {
			t.Errorf("advises to operate a run as a task: %s", text)
		}
	}
}

func TestHealth_NotesWorkThatARestoreHasPaused(t *testing.T) {
	for name, want := range map[string]string{durableEvents: "all durable runs", "mail": `executor "mail"`} {
		var h Health
		h.checkExecutors([]tasks.ExecutorInfo{{Name: name, Ready: 1, Workers: 1, Paused: hub.RestoredReason}})
		if len(h.Notes) != 1 || !strings.Contains(h.Notes[0].What, want) || !strings.Contains(h.Notes[0].Do, "resume --restored") {
			t.Errorf("%s: %+v", name, h.Notes)
		}
	}
}

func TestHealth_AHubThatIsBehindMayBeDown(t *testing.T) {
	h := Health{Ledger: LedgerInfo{Behind: []string{"h3"}}}
	h.Hub.Hubs, h.Ledger.Standbys = 3, 1
	h.checkHubs()
	if last := h.Findings[len(h.Findings)-1]; last.Code != "behind" || !strings.Contains(last.Do, "if it is down") {
		t.Errorf("%+v", last)
	}
}

// TestDoctor_Executors: there are findings about tasks that no worker can take and about parked tasks, and
// none about tasks with a worker.
func TestDoctor_Executors(t *testing.T) {
	for _, c := range []struct {
		e     tasks.ExecutorInfo
		found string
	}{
		{tasks.ExecutorInfo{ExecutorState: tasks.ExecutorState{Name: "a", Ready: 2, Workers: 1, Leased: 1, Ended: 3}}, ""},
		{tasks.ExecutorInfo{ExecutorState: tasks.ExecutorState{Name: "a", Workers: 0, Ended: 3}}, ""},
		{tasks.ExecutorInfo{ExecutorState: tasks.ExecutorState{Name: "a", Ready: 1, Delayed: 1}}, `no-worker: executor "a" has 2 tasks that wait, and it has no workers`},
		{tasks.ExecutorInfo{ExecutorState: tasks.ExecutorState{Name: "a", Ready: 1}, Node: "n"}, `no-worker: executor "a" at node n has 1 tasks`},
		{tasks.ExecutorInfo{ExecutorState: tasks.ExecutorState{Name: "a", Ready: 1, Workers: 2, Unserved: []string{"x", "y"}}}, `no-worker: executor "a" has tasks that wait, and no worker offers their actions: x, y`},
		{tasks.ExecutorInfo{ExecutorState: tasks.ExecutorState{Name: "a", Parked: 4}}, `parked: executor "a" has 4 parked tasks`},
	} {
		var h Health
		h.checkExecutors([]tasks.ExecutorInfo{c.e})
		text := ""
		for _, f := range h.Findings {
			text += f.Code + ": " + f.What
		}
		if !strings.HasPrefix(text, c.found) || (text == "") != (c.found == "") {
			t.Errorf("%+v: %q, want %q", c.e, text, c.found)
		}
	}
}
