package ids_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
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
