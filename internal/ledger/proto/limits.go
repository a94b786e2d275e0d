package proto

// LimitsExecutor is the name of the executor whose tasks are the tickets of actions that have limits
// (docs/adr/limits.md). From LevelWorkflows on it takes only the operations below, and VerbExecutorPause.
const LimitsExecutor = "distgear:limits"

// A of VerbTaskOperate, for LimitsExecutor. B is the number by which the session knows its ticket. Answer: OK.
const (
	// LimitsDeclare declares the limits of the actions in Val, a list of taskqueue.KindGate.
	LimitsDeclare = 80 + iota
	// TicketAsk asks for the runlog.Ticket in Val, or takes over the one that has its name. AuxTicket follows.
	TicketAsk
	// TicketStarted says that the ticket's attempt has started.
	TicketStarted
	// TicketFinished says that the ticket's attempt has ended.
	TicketFinished
	// TicketWithdrawn says that the ticket's attempt has not started, and never will.
	TicketWithdrawn
)

// TicketTry is a further A for LimitsExecutor: TicketAsk for a task, which AuxTicket answers at once. If the ticket has
// leave with a delay of at most MaxClaimDelay ms, it is claimed. Otherwise it stays unclaimed.
const (
	TicketTry     = 86
	MaxClaimDelay = 2
)

// TaskTicketPrefix begins the name of the ticket of an executor's task.
const TaskTicketPrefix = "\x00task "

// LeasesHaveLeave is A of a VerbLeaseReturn whose tasks were set aside, and whose tickets have leave now.
const LeasesHaveLeave = 2

// RunsStarted is A of the VerbTaskOperate by which an owner says that it has called the handler of the run with the
// number B. Only a run with a key or a rate needs it, from LevelWorkflows on. It has no answer.
const RunsStarted = 85

// RunsConfirmStarts is A of the VerbTaskOperate by which an owner confirms that it has begun to work on the leases
// in Val: see taskqueue.StartWindow. It has no answer, and below LevelChecks no effect.
const RunsConfirmStarts = 87

// AuxTicket is Aux of the output that gives a ticket leave. Num is the session's number of the ticket. Val is a
// uvarint: how many ms its attempt must still wait. An empty Val answers a TicketTry whose ticket has no leave yet.
const AuxTicket = 80
