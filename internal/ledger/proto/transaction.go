package proto

// TransactionsName is the name of the one object of KindTransactions. Transactions are sent to it, and
// it keeps those that wait.
const TransactionsName = "\x00transactions"

// The verbs of transactions. Val has their steps, each encoded by AppendOp: conditions, whose verbs
// begin with If, and ordinary operations that have one answer and do not wait.
//
// A step names its object by Handle. In VerbTransact a step may have no handle: it is then for the
// object that the last VerbOpen among the steps names; a queue may have any capacity. The session need not
// have that object open, and is notified of changes to its cached entries like any other.
//
// From LevelWorkflows on, such a step may be for an executor: a VerbTaskSubmit of one run or task that neither
// waits nor watches, or a VerbTaskWatch with ReadTask, whose answer has in Num 1 if the task has not ended.
const (
	// VerbTransact applies all steps in order, or none. Conditions are about the state before the
	// first step. Each applied step whose Req is not 0 is answered, and then machine.Done follows: Aux
	// is a Verdict, and Num the index of the step that has failed, if one has.
	VerbTransact Verb = Verb(KindTransactions)<<4 + iota
	// VerbAwaitChange is answered OK as soon as one of its steps, which are conditions, does not hold.
	VerbAwaitChange
)

// A Verdict says whether a transaction was applied, or why not.
type Verdict uint8

// The verdicts.
const (
	Applied     Verdict = iota
	Overtaken           // a condition does not hold, or an item or entry to be removed is not there
	NoRoom              // the object is full
	NotHeld             // a claim to be confirmed is not held
	Destroyed           // the object of a handle was destroyed
	OtherKind           // the name of a VerbOpen belongs to another kind of object
	Malformed           // the step cannot be part of a transaction
	Conflicting         // the ID of a run or task belongs to another one
)
