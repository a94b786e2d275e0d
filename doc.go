// Package distgear lets a program that is written for one process run on many. Handlers of events
// run plans of commands on other nodes, with dependencies, timeouts, retries and rollback.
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
// [Join] makes the process a [Node]. Its [Config] decides whether the node is alone, hosts the hub
// of a cluster, or connects to a hub. The rest of the program is the same in each case.
//
// An [Action] is a named function with an optional inverse. A node offers it with [Node.Handle],
// and any node can call it on a [Target]. One request to run an action or event is a [Command].
//
// An [Event] is raised on any node and handled by one; [Event.Raise] returns a [Future] of the
// result. Each execution of the handler is a [Run]. The handler builds a [Plan], a graph of steps,
// and executes it with [Run.Do]. The run of a durable event is journaled at the hub, and continues
// on another node if its own is lost.
//
// A durable event can be raised in a transaction ([Event.RaiseIn]), with a [Debounce], and under
// [Limits]. Its runs answer a [Signal], are found by a [Label], and can be retried ([Node.RetryRun]).
// An action that takes long has a [Backoff] and reports its [Progress].
//
// Other packages build on a Node: [github.com/distgear/distgear/shared] has locks, maps and queues,
// [github.com/distgear/distgear/executor] runs tasks on workers,
// [github.com/distgear/distgear/schedule] raises events by the clock,
// [github.com/distgear/distgear/outbox] raises them in SQL transactions, and
// [github.com/distgear/distgear/geartest] starts clusters in tests.
//
// # Values
//
// Inputs, results, signals and the contents of shared objects are encoded as JSON, by the rules of
// [encoding/json]. Strings, []byte and types with a binary form of their own are sent as their
// bytes. Unexported fields and fields tagged `json:"-"` are not sent, so a mutex or a cache beside
// exported fields does no harm.
//
// Two kinds of types are refused with an error that names them, even within one process:
//
//   - types of which nothing would arrive: channels, functions, structs with only unexported fields;
//   - structs with fields beside an embedded type that encodes itself, such as [time.Time], because
//     the encoding of the embedded type would replace that of the struct.
//
// A value is refused when it is encoded if an exported field or an element, at any depth, is a
// non-zero struct with only unexported fields. The error gives its path. Maps, queues and topics
// also refuse a non-nil field of an interface type with methods, such as error; in an input or a
// result, such a field may fail only when it is decoded. The unexported fields of an embedded struct
// count as those of the outer struct, and stay behind.
//
// Within a process some values are passed without being encoded. [Config.EncodeAll] encodes these
// too, so that tests in one process see the values that a cluster would deliver.
//
// # Guarantees
//
// A command runs at most once per attempt, and a step never has two attempts at once. When a plan
// with [Plan.Rollback] fails, every step that was done, or may have been, is undone in reverse
// order of dependence. docs/reference/guarantees.md lists all guarantees with their tests; comments refer to
// them by number, such as S9.
//
// # Failures
//
// A command ends in one of four ways, which [OutcomeOf] distinguishes:
//
//   - It succeeded: the error is nil.
//   - It ran and failed: the error is a [*RemoteError].
//   - It never ran: [ErrNoNode], [ErrLeft], [ErrOverloaded], [ErrQueueTimeout] or [ErrInvalid].
//   - No node confirmed an outcome, and it may have run: [ErrUnknown], whatever else the error wraps.
package distgear
