package gateway

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/status"
)

// recordedPrograms is a programBackend with the runs "a/b", which follows an order to stop, "deaf",
// which does not, and "old", which sends no reports.
type recordedPrograms struct{ status.Record }

func newRecordedPrograms() *recordedPrograms {
	b := new(recordedPrograms)
	b.Compare(time.Now(), []status.Roster{{Program: "old", Sessions: map[uint32]uint64{1: 7}}})
	b.AddReport(time.Now(), &status.Report{Program: "deaf", Session: 8, Number: 1, State: status.Alive})
	b.AddReport(time.Now(), &status.Report{
		Program: "a/b", Session: 9, Number: 1, Name: "north", Host: "h1", State: status.Alive, Age: time.Second, CPU: time.Second / 2,
		Statements: []status.Statement{{Name: "main.work", Ran: []status.Share{{Process: 1, Goroutines: 3}}}}, Locks: []status.Lock{{Name: "main.mu"}},
		Pools: []status.Pool{{Name: "main.work", Done: 5, Rate: 2, Left: 3}},
	})
	return b
}

func (b *recordedPrograms) findProgram(_ context.Context, name string) (status.Run, error) {
	run, ok := b.Find(name)
	if !ok {
		return run, errNoProgram
	}
	return run, nil
}

func (b *recordedPrograms) stopProgram(_ context.Context, q status.StopRequest) (bool, error) {
	ordered := b.Stop(time.Now(), q)
	if text, sessions := b.StopOrder(q.Name); q.Name != "deaf" {
		b.AddReport(time.Now(), &status.Report{Program: q.Name, Session: sessions[0], Number: 1, State: status.Ended, ExitCode: 2, Cause: text})
	}
	return ordered, nil
}

func TestPrograms_ShowAndStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		runs := newRecordedPrograms()
		h := serve(&fake{programBackend: runs, onLook: func(_ string, q listQuery) (any, error) { return runs.List(q.prefix, q.limit), nil }}, Config{})

		for _, c := range []struct {
			method, path, body string
			status             int
			want               string
		}{
			{"GET", "?limit=1", "", 200, `"sent":0,"received":0}]}],"workers":[],"more":true`},
			{"GET", "/a%2Fb", "", 200, `"cpu":0.5,"memory":0,"sent_per_second":0`},
			{"GET", "/a%2Fb", "", 200, `"unit":"tasks","done":5,"per_second":2,"left":3,"final":false`},
			{"GET", "/old", "", 200, `"statements":[],"locks":[],"events":[{`},
			{"GET", "/a%2Fb?limit=1", "", 400, "bad-request"},
			{"POST", "/a%2Fb/stop", `{"why":"x"}`, 400, "bad-request"},
			{"POST", "/a%2Fb/stop", `{"reason":"enough"}`, 200, `: enough"`},
			{"POST", "/a%2Fb/stop", "", 409, "has ended already"},
			{"POST", "/deaf/stop", "", 202, `"state":"running"`},
			{"POST", "/old/stop", "", 409, "do not report to the hub"},
			{"POST", "/a/stop", "", 404, "not-found"},
		} {
			if a := do(t, h, c.method, "/v1/programs"+c.path, c.body); a.status != c.status || !strings.Contains(a.body, c.want) {
				t.Errorf("%s %s: %d %s", c.method, c.path, a.status, a.body)
			}
		}
	})
}

func TestPrograms_NoneHasRun(t *testing.T) {
	aloneAndAtHub(t, func(t *testing.T, _ *distgear.Node, h *handler) {
		if a := do(t, h, "GET", "/v1/programs", ""); a.body != `{"programs":[],"workers":[]}`+"\n" {
			t.Errorf("the list: %d %s", a.status, a.body)
		}
		if a := do(t, h, "GET", "/v1/programs/render", ""); a.status != 404 {
			t.Errorf("one run: %d %s", a.status, a.body)
		}
	})
}
