// Package work is the ledger's machine for executors: their durable tasks, the runs of durable events, and the tickets
// of actions with limits. It is pure: calls in, outputs out.
//
//	x := work.NewExecutor(name, floor)
//	x.Apply(&work.Call{Op: op, By: session, Now: ms, Ledger: ledger})
//	x.NotifyOtherExecutor(ledger)
//
// Package fsm has the sessions and the names, and adapts an Executor to them. Its tests cover what needs a log, such as
// snapshots and the agreement of replicas.
//
// # Guarantees
//
// The state is a function of the calls and their order. A list in an operation is applied as a whole or, if it is
// malformed, not at all.
//
// # Failures
//
// Malformed operations are answered Invalid, and those that the state does not allow Refused, with the number of an
// error. Neither changes anything.
//
// # Files
//
//   - executor.go, executor_nesting.go, executor_schedules.go: the operations on tasks and schedules
//   - role.go: whether the tasks are a user's, runs or tickets, and the rules of each
//   - executor_checks.go: what the ledger asks before it applies an operation
//   - executor_flow.go: leases that wait for room in an outbox
//   - executor_archive.go: ended tasks on disk
//   - executor_shelf.go: inputs and journals of waiting tasks on disk
//   - executor_inspect.go, rate.go, executor_snapshot.go: queries and snapshots
//   - runs.go, runs_raise.go, runs_debounce.go: durable runs, and how they begin
//   - lifecycle.go: their lifecycle events and their notes
//   - runs_talk.go, runs_rounds.go: their signals, replies and rounds
//   - runs_keys.go: the encryption keys that they need
//   - runs_waits.go, runs_family.go, runs_retention.go, runs_outcomes.go: what they wait for, their children,
//     how long they are kept, and outcomes that nodes have deposited
//   - runs_labels.go, runs_search.go, runs_retry.go: their labels, searches among them, and retries of failed ones
//   - runs_untaken.go, executor_failed.go: ended work that stays until an operator acts
//   - runs_wakes.go: the check that something will wake each suspended run
//   - runs_superseded.go: failed runs whose IDs others have taken
//   - pauses.go, deletion.go: pauses of events, actions and keys, and deleting ended tasks
//   - runs_limits.go, tickets.go: the limits of events and of actions
package work
