package ids_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/node/nodeapi"
	"github.com/distgear/distgear/internal/node/runs"
	"github.com/distgear/distgear/internal/node/runs/durable"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/test/testkit/must"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// assistant asks before each of the tools in its input, and returns who has decided. "|" ends a round.
var assistant = &distgear.Event[[]string, string]{Name: "assistant", Durable: true, On: func(ctx context.Context, r *distgear.Run, tools []string) (string, error) {
	var decided []string
	for i, tool := range tools {
		if tool == "|" {
			return "", r.Continue(tools[i+1:])
		}

		asking, cancel := context.WithTimeout(ctx, time.Minute)
		a, err := r.Approve(asking, "tool")
		cancel()
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			return "", err
		}
		decided = append(decided, tool+":"+a.By)
	}
	return strings.Join(decided, " "), nil
}}

func wantWait(t *testing.T, n *distgear.Node, want string) {
	t.Helper()
	testkit.Elapse(suspension)
	must.Equal(t, "waits", strings.Join(must.FindRun(t, n, "a").Waits, ","), want)
}

// sendAsOldClient sends a decision about "tool" as release 0.5.0 does: as a signal without a number or an ID.
func sendAsOldClient(t *testing.T, n *distgear.Node, a record.Approval) {
	t.Helper()
	s, err := runs.ApprovalSignal("tool", a)
	must.OK(t, err)

	op := proto.Op{Verb: proto.VerbRunSignal, Key: []byte("a"), Val: runlog.AppendSignal(nil, &runlog.Signal{Name: s.Name, Value: s.Value})}
	answer, err := nodeapi.Of(n).Ledger.Object(proto.KindExecutor, durable.ExecutorName, 0, nil).Do(t.Context(), op, false)
	must.OK(t, err)
	must.Equal(t, "the ledger's response", answer.Code, machine.OK)
}

func TestApproval_IsNotSentAsASignal(t *testing.T) {
	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
		n, ctx := start.Handling(assistant), t.Context()
		f := must.Raise(t, n, assistant, []string{"pay"}, distgear.ID("a"))

		s := distgear.Signal{Name: "approve tool", Value: "yes"}
		_, raising := assistant.Raise(ctx, n, nil, distgear.ID("a"), s)
		for _, err := range []error{raising, n.TellRun(ctx, "a", s), n.AskRun(ctx, "a", s, nil)} {
			must.Fail(t, err, distgear.ErrInvalid, "distgear runs approve")
		}

		must.OK(t, n.ApproveRun(ctx, "a", "tool", record.Approval{By: "ann"}))
		must.Equal(t, "decisions", must.Result(t, f), "pay:ann")
	})
}

func TestApproval_BelongsToOneRequest(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		n, ctx := start.Handling(assistant), t.Context()
		ann, bob := record.Approval{Approved: true, By: "ann"}, record.Approval{Approved: true, By: "bob", Request: 2}

		// The first decision comes before the run has begun.
		f := must.Raise(t, n, assistant, []string{"list", "delete", "send", "pay"}, distgear.ID("a"), distgear.Delay(time.Second))
		must.OK(t, n.ApproveRun(ctx, "a", "tool", ann))
		must.Fail(t, n.ApproveRun(ctx, "a", "tool", ann), distgear.ErrConflict, "Request: 2")
		must.Fail(t, n.ApproveRun(ctx, "a", "tool", bob), distgear.ErrInvalid)

		wantWait(t, n, "approve tool (request 2)")
		must.Fail(t, n.ApproveRun(ctx, "a", "tool", ann), distgear.ErrConflict, "Request: 2")
		sendAsOldClient(t, n, ann)
		wantWait(t, n, "approve tool (request 2)")

		must.OK(t, n.ApproveRun(ctx, "a", "tool", bob))
		must.OK(t, n.ApproveRun(ctx, "a", "tool", bob))
		wantWait(t, n, "approve tool (request 3)")
		must.OK(t, n.ApproveRun(ctx, "a", "tool", bob))
		must.Fail(t, n.ApproveRun(ctx, "a", "tool", record.Approval{Request: 2}), distgear.ErrConflict)

		time.Sleep(time.Minute)
		must.Fail(t, n.ApproveRun(ctx, "a", "tool (request 3)", ann), distgear.ErrConflict, "--request 4")
		must.OK(t, n.ApproveRun(ctx, "a", "tool (request 4)", ann))
		must.Equal(t, "decisions", must.Result(t, f), "list:ann delete:bob send: pay:ann")
	})
}

func TestApproval_DoesNotReachTheNextRound(t *testing.T) {
	testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
		n, ctx := start.Handling(assistant), t.Context()
		ann := record.Approval{Approved: true, By: "ann"}

		f := must.Raise(t, n, assistant, []string{"|", "list", "|", "|", "delete"}, distgear.ID("a"))
		wantWait(t, n, "approve tool")
		must.OK(t, n.ApproveRun(ctx, "a", "tool", ann))
		wantWait(t, n, "approve tool (request 2)")
		must.Fail(t, n.ApproveRun(ctx, "a", "tool", ann), distgear.ErrConflict)

		must.OK(t, n.ApproveRun(ctx, "a", "tool", record.Approval{By: "bob", Request: 2}))
		must.Equal(t, "decision", must.Result(t, f), "delete:bob")
	})
}

func TestApproval_BelongsToOneRequestAtTheLowestLevel(t *testing.T) {
	testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
		n, ctx := start(testcluster.AtMinLevel(testcluster.Handling(assistant))), t.Context()
		ann := record.Approval{Approved: true, By: "ann"}

		f := must.Raise(t, n, assistant, []string{"list", "delete"}, distgear.ID("a"))
		must.OK(t, n.ApproveRun(ctx, "a", "tool", ann))
		wantWait(t, n, "approve tool (request 2)")
		must.Fail(t, n.ApproveRun(ctx, "a", "tool", ann), distgear.ErrConflict)
		must.OK(t, n.ApproveRun(ctx, "a", "tool (request 2)", ann))
		must.Equal(t, "decisions", must.Result(t, f), "list:ann delete:ann")
	})
}

func TestApproval_DoesNotReachTheNextRunWithItsID(t *testing.T) {
	for name, forget := range map[string]func(t *testing.T, n *distgear.Node){
		"deleted": func(t *testing.T, n *distgear.Node) {
			_, err := n.RepairRuns(t.Context(), record.Repair{Action: record.RepairDelete, IDs: []record.RunID{"a"}, Reason: "done"}, nil)
			must.OK(t, err)
		},
		"expired": func(*testing.T, *distgear.Node) { testkit.Elapse(time.Minute) },
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.InEachBubble(t, func(t *testing.T, start testcluster.Starter) {
				brief := &distgear.Event[[]string, string]{Name: "assistant", Durable: true, Retain: 10 * time.Second, On: assistant.On}
				n, ctx := start.Handling(brief), t.Context()
				ann := record.Approval{Approved: true, By: "ann"}

				f := must.Raise(t, n, brief, []string{"list"}, distgear.ID("a"))
				must.OK(t, n.ApproveRun(ctx, "a", "tool", ann))
				must.Result(t, f)

				for request := 2; request <= 3; request++ {
					forget(t, n)
					f = must.Raise(t, n, brief, []string{"delete"}, distgear.ID("a"))
					must.Fail(t, n.ApproveRun(ctx, "a", "tool", ann), distgear.ErrConflict, fmt.Sprint("Request: ", request))
					wantWait(t, n, fmt.Sprintf("approve tool (request %d)", request))
					must.OK(t, n.ApproveRun(ctx, "a", "tool", record.Approval{By: "bob", Request: request}))
					must.Equal(t, "decision", must.Result(t, f), "delete:bob")
				}
			})
		})
	}
}

// An owner of release 0.5.0 waits for each request under the name of the first.
func TestApproval_ReachesAnOwnerThatKnowsNoNumbers(t *testing.T) {
	for name, c := range map[string]struct {
		oldAsks, oldResumes bool
		wait                time.Duration // before the second decision
	}{
		"old owner":                  {oldAsks: true, oldResumes: true, wait: 100 * time.Millisecond},
		"new owner":                  {wait: 100 * time.Millisecond},
		"suspended by a new owner":   {oldResumes: true, wait: suspension},
		"suspended by an old owner":  {oldAsks: true, wait: suspension},
		"suspended among new owners": {wait: suspension},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.ClusterInBubble(t, func(t *testing.T, start testcluster.Starter) {
				var isOld atomic.Bool
				twice := &distgear.Event[int, int]{Name: "twice", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (_ int, err error) {
					for i := 0; i < 2 && err == nil; i++ {
						if isOld.Load() {
							_, err = r.Receive(ctx, "approve tool")
						} else {
							_, err = r.Approve(ctx, "tool")
						}
					}
					return 0, err
				}}
				n, ctx := start.Handling(twice), t.Context()

				isOld.Store(c.oldAsks)
				must.Raise(t, n, twice, 0, distgear.ID("a"))
				must.OK(t, n.ApproveRun(ctx, "a", "tool", record.Approval{}))
				time.Sleep(c.wait)
				isOld.Store(c.oldResumes)
				must.OK(t, n.ApproveRun(ctx, "a", "tool", record.Approval{Request: 2}))

				time.Sleep(suspension)
				run := must.FindRun(t, n, "a")
				must.Equal(t, "state", run.State, record.OK)
				must.Equal(t, "signals that were not taken", len(run.Untaken), 0)
			})
		})
	}
}

func TestApproval_DoesNotReachARunYearsLater(t *testing.T) {
	testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
		n, ctx := start.Handling(assistant), t.Context()
		must.Result(t, must.Raise(t, n, assistant, []string{"list"}, distgear.ID("a")))
		time.Sleep(3 * 366 * 24 * time.Hour)

		must.Raise(t, n, assistant, []string{"delete"}, distgear.ID("a"))
		must.Fail(t, n.ApproveRun(ctx, "a", "tool", record.Approval{Approved: true}), distgear.ErrConflict, "Request: 2")
		must.OK(t, n.ApproveRun(ctx, "a", "tool", record.Approval{Request: 2}))
	})
}

func TestApproval_IsCountedAmongManyNames(t *testing.T) {
	for name, c := range map[string]struct{ others, perRound int }{
		"in one round":               {300, 1000},
		"in many rounds":             {300, 50},
		"beyond the remembered ones": {4200, 50},
	} {
		t.Run(name, func(t *testing.T) {
			testcluster.AloneInBubble(t, func(t *testing.T, start testcluster.Starter) {
				// The first and the last request have one name, and all but the last time out.
				many := &distgear.Event[int, string]{Name: "many", Durable: true, On: func(ctx context.Context, r *distgear.Run, from int) (string, error) {
					for i := from; i <= c.others; i++ {
						if i == from+c.perRound {
							return "", r.Continue(i)
						}
						asking, cancel := context.WithTimeout(ctx, time.Millisecond)
						_, _ = r.Approve(asking, fmt.Sprint("tool", i))
						cancel()
					}
					if from > 0 && from <= c.others {
						return "", r.Continue(c.others + 1)
					}
					a, err := r.Approve(ctx, "tool0")
					return a.By, err
				}}
				n, ctx := start.Handling(many), t.Context()

				f := must.Raise(t, n, many, 0, distgear.ID("a"))
				time.Sleep(time.Hour)
				wantWait(t, n, "approve tool0 (request 2)")
				must.Fail(t, n.ApproveRun(ctx, "a", "tool0", record.Approval{By: "ann"}), distgear.ErrConflict, "Request: 2")
				must.OK(t, n.ApproveRun(ctx, "a", "tool0", record.Approval{By: "bob", Request: 2}))
				must.Equal(t, "decision", must.Result(t, f), "bob")
			})
		})
	}
}

func TestApproval_WakesARunThatIsSuspendedWhileItTravels(t *testing.T) {
	twice := &distgear.Event[int, string]{Name: "twice", Durable: true, On: func(ctx context.Context, r *distgear.Run, _ int) (string, error) {
		_, _ = r.Approve(ctx, "tool")
		a, err := r.Approve(ctx, "tool")
		return a.By, err
	}}

	for pause := time.Duration(0); pause <= time.Second; pause += 250 * time.Millisecond {
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			hub, ctx := network.StartHub("hub", time.Minute, twice), t.Context()
			far := network.JoinHub(hub, "far")
			must.FindRun(t, far, must.Raise(t, hub, twice, 0, distgear.ID("a")).ID())
			network.Delay("far", 200*time.Millisecond)

			// With a stale decision pending, the run does not wake for the first name.
			must.OK(t, hub.ApproveRun(ctx, "a", "tool", record.Approval{}))
			sendAsOldClient(t, hub, record.Approval{})
			time.Sleep(pause)
			must.OK(t, far.ApproveRun(ctx, "a", "tool", record.Approval{By: "bob", Request: 2}))

			time.Sleep(suspension)
			must.Equal(t, fmt.Sprint("state after a pause of ", pause), must.FindRun(t, hub, "a").State, record.OK)
		})
	}
}
