// Package distgear runs workflows and remote calls on a cluster of Go processes, with dependencies,
// timeouts, retries and rollback. A durable workflow survives the crash of the process that runs it.
//
// This package is the core of DistGear's library of workflows, tasks and shared objects. The
// distgear command offers two other ways to use DistGear, for code that does not import the library:
//
//   - "distgear run" spreads the goroutines of an unchanged program over several processes and
//     machines. See docs/start/program.md in the repository.
//   - "distgear run -copies" and "distgear build" turn an unchanged server into copies that share
//     its in-memory state. See docs/start/server.md.
//
// The following code defines an action and calls it on any node that handles it:
//
//	var Greet = &distgear.Action[string, string]{
//		Name: "greet",
//		Do: func(_ context.Context, name string) (string, error) {
//			return "hello " + name, nil
//		},
//	}
//
//	n, err := distgear.Join(ctx, distgear.Config{}) // alone, unless DISTGEAR_HUB names a hub
//	err = n.Handle(Greet)
//	s, err := Greet.Call(ctx, n, distgear.Any(), "world")
//
// # Overview
//
// [Join] makes the process a [Node]. The [Config] determines whether the node runs alone, hosts a
// hub, or connects to one. A hub connects the nodes of a cluster and stores their shared data. The
// rest of the program is the same in each case.
//
// An [Action] is a named function with an optional undo function. A node registers it with
// [Node.Handle], and any node can then call it on a [Target].
//
// An [Event] defines a workflow. Any node can start the workflow with [Event.Raise], which returns a
// [Future] for the result, and one node runs the event's handler. Each execution is a [Run]. The
// handler builds a [Plan], which is a graph of steps, and executes it with [Run.Do]. A request to
// run an action or an event is a [Command].
//
// The hub keeps a journal for each run of a durable event, so that another node can resume the run
// after a crash. A durable event can be raised in a transaction ([Event.RaiseIn]), debounced
// ([Debounce]) and throttled ([Limits]). Its runs can respond to a [Signal], be found by [Label], and
// be retried with [Node.RetryRun]. A long-running action can set a [Backoff] and report [Progress].
//
// The other packages of the library build on a Node:
//
//   - [github.com/distgear/distgear/executor] runs tasks on workers.
//   - [github.com/distgear/distgear/shared] provides shared objects, such as locks, maps and queues.
//   - [github.com/distgear/distgear/schedule] raises events on a schedule.
//   - [github.com/distgear/distgear/outbox] raises events in SQL transactions.
//   - [github.com/distgear/distgear/geartest] starts clusters in tests.
//
// # Values
//
// Inputs, results, signals and the contents of shared objects are encoded as JSON, following the
// rules of [encoding/json]. Strings, byte slices and types that define a binary encoding are sent as
// raw bytes.
//
// A value arrives with all of its data, or is refused, also in a process that is alone. The sender
// gets an error with the path of a part that encoding would drop or change, such as an unexported
// field that is set, or an int in an any. The tag `json:"-"` declares that a field stays behind.
// Locks and times pass. docs/reference/library/values.md lists all cases.
//
// A reader whose type lacks a field that is set keeps that field, passes the work to another node, or
// gets an error. The tags `distgear:"was=NAME"` and `distgear:"dropped=NAME"` declare that a field was
// renamed or removed. See docs/reference/library/changing-types.md.
//
// Within a process, some values are checked but not copied. Set [Config.EncodeAll] to encode these
// too, so that a single-process test sees the values that a cluster would deliver.
//
// # Guarantees
//
// A command runs at most once per attempt, and two attempts of a step never run concurrently, unless
// the first was abandoned for missing its [Action.Heartbeat]. When a plan with [Plan.Rollback]
// fails, every step that took effect, or may have, is undone in reverse dependency order.
// docs/reference/library/plans.md and the pages beside it list all guarantees and their tests.
// Comments refer to the guarantees by number, such as S9.
//
// # Failures
//
// A command ends in one of four ways, which [OutcomeOf] distinguishes:
//
//   - It succeeded: the error is nil.
//   - It ran and failed: the error is a [*RemoteError].
//   - It never ran: the error matches [ErrNoNode], [ErrLeft], [ErrOverloaded], [ErrQueueTimeout] or
//     [ErrInvalid].
//   - It may have run, but no node confirmed an outcome: the error matches [ErrUnknown]. This case
//     takes precedence over any other error that is wrapped.
package distgear
