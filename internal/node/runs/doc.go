// Package runs executes, remembers and finds the runs of events.
//
// A run is one execution of an event: a call of its handler, with an ID, an input and a result. The
// handler does its work in plans. A plan is a graph of steps; a step is a command that is sent to
// some node, in one or more attempts, and that may be undone if the plan fails. A step that is
// itself an event begins a nested run.
//
//	existing, err := registry.Begin(&r, runs.Invocation{Event: "deploy", Key: key, Input: in})
//	failure := r.Do(ctx, host, &runs.Plan{Name: "1", Rollback: true, Steps: steps})
//	out, err = registry.End(&r, out, err)
//
// Package plan decides what to do next and what to undo. A drive, one for each plan, carries these
// decisions out and feeds the reports back.
//
// A durable run outlives its node. The ledger leases it to one node at a time, its owner. The owner
// appends each report to the run's journal and sends the commands that follow only when the entry
// is stored. The next owner calls the handler from the top: each plan, sleep and value that the
// handler reaches claims its part of the journal and continues from there
// (docs/adr/0007-durable-events.md). Package journal has the format; package durable obtains the
// leases.
//
// # Guarantees
//
// This package keeps the promises of docs/reference/library about plans, rollback and durable runs;
// comments cite them by number (S4, D2). An owner sends no further step after the ledger has
// refused one of its entries, or after it has released its lease.
//
// # Failures
//
// Do returns a Failure that names the failed step and says whether the plan was rolled back. Once
// this node has stopped working on a durable run, the run's calls fail with fault.ErrSuspended.
//
// # Files
//
// Every run:
//
//	host.go          Host: what runs need from their node
//	run.go           Run: Do, Wait, Cancel, Unwind
//	lifecycle.go     the beginning and the end of a Run
//	plan.go          Plan and Step, and their commands
//	naming.go        names and keys of steps
//	drive.go         drive: attempts, reports, retries
//	backoff.go       whether and when a step is tried again
//	progress.go      the progress of steps
//	results.go       results that come through the object store
//	inputs.go        inputs that the program computes
//	children.go      steps that are durable events
//	nested.go        keeping other nested runs for their undo
//	undo.go          attempts to undo a step
//	pivot.go         retries after the pivot
//	resolve.go       operators' decisions about stuck steps
//	limits.go        steps that wait for the limits of their actions
//	observe.go       counters and spans
//
// Durable runs:
//
//	durable.go       durableState: the lease, and appending to the journal
//	durable_plan.go  journaling and replaying one plan
//	replay.go        the order in which a handler gets its recorded results
//	stall.go         a handler that does not make the next recorded call
//	twins.go         telling the equal sleeps of goroutines apart
//	order.go         which calls may leave the recorded order
//	repeats.go       changes that a handler makes without its run
//	replies.go       noticing that goroutines have swapped messages
//	sentinels.go     noticing that a sentinel error was reworded
//	lenient.go       matching the calls of old journals and adopted runs
//	park.go          leaving a run to another version of the program
//	first.go         the first of several branches
//	spin.go          stopping a handler that ignores ErrSuspended
//	claim.go         matching the handler's plans with the journal's
//	adoption.go      telling a changed call from one that was inserted
//	wait.go          Sleep, blocked calls, deadlines
//	messages.go      taking signals, and replying to them
//	status.go        the status that a handler publishes
//	sealed.go        the records of runs for readers that lack the key
//	rounds.go        continuing with a new journal
//	raise.go         raising another run once
//	rollback.go      undoing the finished plans of a run that fails
//	suspend.go       releasing a run that only waits
//	worker.go        steps whose worker is away, or goes away
//	locks.go         handlers that hold shared locks
//	misfit.go        steps whose values do not fit the types of a worker
//	values.go        stored values that do not fit the types of the handler
//	approval.go      approvals, which are signals
//	memoize.go       journaled values: time, random numbers, members
//	outcome.go       OutcomeTable: outcomes kept by the node that served a step
//	deposit.go       handing those outcomes to the ledger
//	forget.go        notifying those nodes that a run has ended
//
// Finding and showing runs:
//
//	registry.go      Registry: the runs of one node
//	reserve.go       agreeing with other nodes which one begins the run of an ID
//	query.go         queries to the registries of all nodes
//	query_serve.go   the answers to these queries
//	finder.go        Finder: the registries and the ledger together
//	list.go          the list of all runs, and how it reads pages
//	list_merge.go    the order in which it takes their runs
//	list_cursor.go   its places, from which any node can continue it
//	list_serve.go    the pages of one node
//	list_filter.go   queries, and what the ledger is asked for them
//	labels.go        the labels that a handler sets
//	repair.go        one decision about many runs
//	retry.go         what a retry does in each state
//	retry_child.go   whether a retry may replace a child
//	retry_parked.go  what a retry may adopt
//	record.go        a run as a record.Run
//	timeline.go      a journal as a list of record.Entry
package runs
