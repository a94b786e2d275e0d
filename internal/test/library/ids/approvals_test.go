package ids_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/node/nodeapi"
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
		must.OK(t, n.TellRun(ctx, "a", distgear.Signal{Name: "approve tool", Value: ann})) // as a client of 0.5.0 sends it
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

// An owner of release 0.5.0 announces no traits, and waits for each request under the name of the first.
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
				n, ctx := start(testcluster.AtMinLevel(testcluster.Handling(twice))), t.Context()
				synctest.Wait()
				nodeapi.Of(n).MembersHandling = func(kind string) []*members.Member {
					if kind != "twice" {
						return nil
					}
					return []*members.Member{{Kinds: []string{kind}}}
				}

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
