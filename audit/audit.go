// Package audit names the operator who acts on a durable run, so that the run's journal shows the
// name.
//
//	err := n.TerminateRun(audit.By(ctx, "anna"), "deploy-7", "the machine is gone")
//
// # Guarantees
//
// An operation on a durable run is recorded beside the run's journal, in the same ledger entry as
// the operation itself. The record has the time, the node, the operation, the reason and, if the
// context names one, the operator. The latest 32 records are kept for as long as the run is known.
//
// The methods CancelRun, TerminateRun, AdoptRun, ForkRun and ResolveUndo of distgear.Node are
// always recorded. TellRun and ApproveRun, which programs call often, are recorded only if the
// context names an operator. The records are the entries of kind record.Operated in the Journal
// that FindRun returns, and "distgear runs show" prints them.
//
// # Failures
//
// The name is the caller's claim, and is not authenticated. ResolveUndo and ForkRun take effect
// even if they cannot be recorded.
package audit

import (
	"context"
	"strings"
)

type byKey struct{}

// By returns a copy of ctx that names who as the operator. The name is truncated to 100 bytes.
func By(ctx context.Context, who string) context.Context {
	if len(who) > maxWho {
		who = who[:maxWho]
	}
	return context.WithValue(ctx, byKey{}, strings.ToValidUTF8(who, ""))
}

// maxWho is the maximum length of a name, in bytes.
const maxWho = 100

// Who returns the operator that [By] has set in ctx, or "".
func Who(ctx context.Context) string {
	who, _ := ctx.Value(byKey{}).(string)
	return who
}
