package proto

// The verbs of an executor. Val is encoded by package taskqueue, for runs of durable events by package runlog.
//
// A list in Val is applied as a whole or, when it is malformed, not at all; the answer is then Invalid. A Refused answer has
// in Aux the number of an error (taskqueue.ErrorFromNumber).
//
// The times of submitted tasks (NotBefore, Deadline) are in ms from now. Those of schedules are in ms since 1970, by the
// clock of the hub that is the writer; the Deadline of a schedule's task is in ms after the task's time.
const (
	// VerbExecutorConfigure sets the limits in Val; A, B: what one attempt costs of the rate, and of the rate per key.
	// Key, from LevelChecks on: Limits.RetainFailed as a uvarint. Answer: OK.
	VerbExecutorConfigure Verb = Verb(KindExecutor)<<4 + iota

	// VerbTaskSubmit submits the specs in Val, each of which has an ID; A: the Submit… flags.
	// With SubmitRuns, B is the version of the event that raises them.
	// Otherwise B is taskqueue.SubmitOptions.Depth, from LevelDeploys on.
	// Answer: OK, maybe later, when all are accepted. Refused when the executor is full or the wait was abandoned (Aux 0):
	// Num tasks were accepted, and Val may have the reason for people. From LevelRetention on, Aux of the OK for a
	// single run is its number. If a debounced raise has joined a run with another ID, Key of the OK is that ID.
	// So is Key of the refusal of VerbTaskWatch or VerbTaskOperate for the ID of that raise.
	VerbTaskSubmit

	// VerbWorkerOffer makes the session a worker, which can do what the offer in Val says. Key: for RunsExecutor
	// B bytes of taskqueue.KindGate, from LevelWorkflows on, and
	// a list of runlog.Retention. For others it is taskqueue.WorkerNews, which from LevelDeploys on replace Val.
	// Answer: OK. Its Num is 1 if they have, which nodes of 0.5.0 check.
	VerbWorkerOffer

	// VerbWorkerWithdraw ends that. Answer: OK.
	VerbWorkerWithdraw

	// VerbTaskReport reports the outcomes in Val. Answer: OK; Num of them were stale. From LevelWorkflows on, Key has
	// the IDs of the keys that have sealed the outcomes of plain tasks, in the form of checkpoints.
	VerbTaskReport

	// VerbLeaseReturn gives the leases in Val back; A: 1 if they were recalled, but have started and are kept. Answer: OK.
	VerbLeaseReturn

	// VerbTaskProgress reports the progress in Val and, from LevelWorkflows on, the checkpoints in Key. Answer: OK.
	VerbTaskProgress

	// VerbTaskOperate does what an operator wants with a task. Key: its ID, or empty and B: its number; A: one of the Task…
	// and Run… constants; Val: why. Answer: OK, Refused.
	VerbTaskOperate

	// VerbTaskWatch reads or watches the task whose ID is Key; A: ReadTask, StartWatch, StopWatch or ReadRun.
	// Answer: OK, where Num is the task's number and Aux its state; or Refused. Val is, with ReadTask, the end of a task that
	// has ended or is parked, and with StartWatch its progress (taskqueue.AppendProgressNotice) if it has reported any.
	VerbTaskWatch

	// VerbBatchWait waits until all tasks of the batch named Key have ended. VerbAbandon ends the wait.
	// Answer: OK; Num tasks ended with the outcome OK, and Aux with another one.
	VerbBatchWait

	// VerbExecutorPause pauses the executor; Key: why. An empty Key resumes it. Answer: OK.
	VerbExecutorPause

	// VerbScheduleSet sets the schedule named Key to the one in Val; A: 0, ScheduleDeclared or ScheduleStillDeclared;
	// B, with ScheduleDeclared: a checksum of the input. Answer: OK, Refused.
	VerbScheduleSet

	// VerbScheduleRemove removes the schedule named Key; A: 0, or one of the Schedule… constants, which keep it.
	// Answer: OK, Refused.
	VerbScheduleRemove

	// VerbScheduleNext answers the question for the next time of the schedule named Key; A: its Last, as in the question;
	// B: the next time; 0: there is none; Val: how many times it passes over, as a uvarint, if any. Answer: OK.
	VerbScheduleNext

	// VerbRunAppend appends the runlog.Entry in Val to the journal of the run whose lease it names. A is by how many
	// bytes the journal may exceed runlog.MaxJournal. Key: a runlog.Suspension. Answer: OK, Stale, Refused.
	// The OK of this and any other operation that ends runs has in Num how many signals they have not taken, and in Val
	// some of the names. From LevelWorkflows on, Val begins with an extension of B bytes: see runlog.EntryTalk.
	VerbRunAppend

	// VerbRunSignal sends the runlog.Signal in Val, which has no number yet, to the run whose ID is Key.
	// Answer: OK, where Num is the signal's number; or Refused. A: 0, or one of the Signal… constants.
	VerbRunSignal
)

// A of VerbRunSignal, from LevelWorkflows on. Val is then a runlog.Message.
const (
	// SignalMessage sends a signal unless the run has had its ID. Aux of the OK is the number of the run.
	SignalMessage = 1 + iota
	// SignalStopWaiting ends the wait that has the message's ticket.
	SignalStopWaiting
)

// AuxRunReply is Aux of the output that ends the wait for the reply to a signal. Num is the ticket of the
// runlog.Message, and Val the reply, or empty if there will be none.
const AuxRunReply = 70

// RestoredReason is the reason with which a restore pauses executors. It is public as hub.RestoredReason.
const RestoredReason = "restored from a backup"

// RunsExecutor is the name of the executor whose tasks are the durable runs.
const RunsExecutor = "distgear:events"

// A of VerbTaskOperate, for requests to RunsExecutor; a kind has only sixteen verbs. Below LevelRetention they are answered
// Refused or Invalid.
const (
	// RunsFold replaces a journal from the offset B on by the units in Val. Key: the run's lease. Answer: OK, Stale.
	RunsFold = 32 + iota
	// RunsKnowKind asks whether a member has ever handled the kind in Key. Answer: OK, where Num is 0 if none has, or a Kind….
	RunsKnowKind
	// RunsAddFork keeps the run whose ID is Key as long as the run whose ID is Val, which may come later. Answer: OK, Refused.
	RunsAddFork
	// RunsDeposit stores the list of runlog.Deposit in Val. B: the life of the node, if it leaves and has no other
	// outcome; otherwise 0. Answer: OK.
	RunsDeposit
	// RunsClaim asks for the outcome of the attempt that the runlog.Deposit in Val names. Answer: OK, where Val is the
	// report if there is one, and Num is 1 if the attempt's node has deposited all its outcomes.
	RunsClaim
)

// A of VerbTaskOperate, for labels and retries. Below LevelWorkflows they are answered Refused or Invalid.
const (
	// RunRetry makes a failed run go on. It is like RunCancel, with a runlog.Retrial for the reason. Answer: OK, Refused.
	RunRetry = 30
	// RunsLabel changes the labels of a run by those in Val. Key: the run's lease. Answer: OK, Stale.
	RunsLabel = 60
)

// A of VerbTaskOperate, for sealed runs. Key is the run's ID. Below LevelWorkflows they are answered Refused or Invalid.
const (
	// RunsNeedKey leases the run and its ancestors only to nodes with the key whose ID is Val. Answer: OK.
	RunsNeedKey = 64 + iota

	// RunsReseal applies the runlog.Resealing in Val. Answer: OK, Refused.
	RunsReseal
)

// Num of the answer to RunsKnowKind.
const (
	KindKnown      = 1 + iota
	KindMaybeKnown // the ledger has no room to remember further kinds
)

// The flags in A of VerbTaskSubmit.
const (
	SubmitWaits        = 1 << iota // while the executor is full the tasks wait in line; VerbAbandon takes them out of it
	SubmitWatches                  // the session is notified of the end of each task
	SubmitRuns                     // the tasks are runs of durable events: if one of their IDs is known with another kind or input, all are refused
	SubmitForks                    // with SubmitRuns: a single run, which continues from the journal in Key (runlog.Run.Fork)
	SubmitGenerated                // all IDs were generated
	SubmitFresh                    // with SubmitGenerated: none of the IDs was sent before, so no archive has them
	SubmitAwaited                  // see taskqueue.SubmitOptions.Awaited
	SubmitSharesKey                // and SharesKey
	SubmitRaising                  // with SubmitRuns, from LevelWorkflows on: a single run, and Val begins with its runlog.Raising
	SubmitFixesTimeout             // from LevelChecks on: see taskqueue.Spec.FixedTimeout
)

// A of VerbScheduleRemove.
const (
	SchedulePause = 1 + iota
	ScheduleResume

	// ScheduleRun submits an extra task for the time in B, unless the schedule is blocked.
	// It is sent only for a schedule that has a taskqueue.ScheduleExtension.
	ScheduleRun
)

// A of VerbTaskWatch.
const (
	ReadTask   = iota // read the task once
	StartWatch        // notify the session of the task's end, at once if it has ended
	StopWatch
	ReadRun // read the run of a durable event once: Val is encoded by runlog.AppendView, and Key by Run.AppendUntaken; with the ID of a key in Val, by Run.AppendSignalsToReseal
)

// A of VerbTaskOperate, for any task.
const (
	TaskCancel = 1 + iota
	TaskRetry
	TaskPark
)

// TasksAwaited is A of the VerbTaskOperate that says that a task waits for those whose IDs are in Val. B is their depth.
// Key is that of the task that waits. Below LevelDeploys the operation changes nothing, since operators have no such verb.
const TasksAwaited = 4

// A of VerbTaskOperate, for runs of durable events. With these verbs, and with VerbRunSignal, the name of the operator
// precedes the rest of Val, if it is known. B is the name's length.
const (
	RunCancel      = 16 + iota // undo what was done; a run that no node has begun ends at once
	RunAdopt                   // resume a parked run, whose plans may have another shape now
	RunUnwind                  // undo a run that has ended and kept its journal
	RunTerminate               // end the run and undo nothing; Val: why
	RunNote                    // only add a note to the run's record; Val: a verb, a zero byte, and to what or why
	RunAcknowledge             // from LevelStrict on: an operator has seen the signals that an ended run has not taken; Val: why
)

// An executor notifies the sessions that have it open by outputs with Req 0 and the code machine.Message. Num is the task's
// number, Aux a taskqueue.Code, and Val is encoded by the function of package taskqueue in this table:
//
//	Run               AppendGrant; the Key of a run is encoded by runlog.AppendLease, that of a task by AppendPlacement
//	Recall, Stop      AppendLease
//	Finished          AppendEnd
//	Advanced          AppendAdvance
//	Refused           AppendRefusal: a submitted task was not accepted
//	SubmissionWaits   nothing; Num is the request of the submission
//	Next              AppendAsk: one of the sessions is asked for the next time of a schedule
//
// A worker answers a Recall by VerbLeaseReturn, unless its report is on the way.

// AuxRunSignal is Aux, instead of a taskqueue.Code, of the output that brings a signal to the owner of a run. Val is encoded by
// runlog.AppendSignal, and Key by runlog.AppendArrivals.
const AuxRunSignal = 64

// AuxRunFields is Aux of the output that directly precedes the lease of a run, if the run has fields that a lease has no place
// for. Num is the number of the run, and Val an extension (runlog.Run.LeaseExtension).
const AuxRunFields = 65

// AuxRetention is Aux of the output that tells a worker of RunsExecutor that the cluster is at LevelRetention. It precedes
// the leases under which the worker may rely on that.
const AuxRetention = 66

// LifecycleSuffix follows the name of an executor in the name of the topic to which the executor publishes the events of its
// tasks, while that topic has subscribers.
const LifecycleSuffix = " lifecycle"

// The values of A for VerbScheduleSet. They count from LevelChecks on: see taskqueue.DeclarationWindow.
const (
	// ScheduleDeclared says that the program sets the schedule as it starts.
	ScheduleDeclared = 1 + iota

	// ScheduleStillDeclared repeats that in a new session, and leaves the schedule as it is. Val is empty, so older hubs
	// take the operation for an invalid one.
	ScheduleStillDeclared
)

// ScheduleUndeclared is the Num of the message taskqueue.AskNextTime for a schedule that no running program declares.
const ScheduleUndeclared = 1
