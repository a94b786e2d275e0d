package record

// A Repair is one decision of an operator about many runs. See
// [github.com/distgear/distgear.Node.RepairRuns].
type Repair struct {
	Action RepairAction

	// The runs are those that match Query, or those with the IDs, or with All every run. Exactly one of
	// the three is set.
	Query Query
	IDs   []RunID
	All   bool

	// Reason goes into the journal of each run. A run is not repaired twice for the same reason, so a
	// repair that was interrupted can be repeated. A dry run needs none. A repair by IDs needs one only to
	// resolve, terminate or delete.
	Reason string

	// How is the decision of RepairResolve. Step limits it to the stuck steps of that name; empty means all.
	How  Resolution
	Step string

	// Force lets RepairRetry proceed where that may repeat or contradict what was done: with a run that was
	// cancelled, terminated or forked, whose handler has run further plans after the failure, or in which a
	// step that may be done would run a second time. It also lets a parked run resume where that skips
	// such a step, or where the run has lost a lock.
	Force bool

	// DryRun changes nothing, and reports what would be done.
	DryRun bool
}

// A RepairAction is what a [Repair] does to each run.
type RepairAction string

// The actions.
const (
	RepairRetry     RepairAction = "retry"     // a parked, stuck or failed run resumes
	RepairCancel    RepairAction = "cancel"    // as CancelRun
	RepairTerminate RepairAction = "terminate" // as TerminateRun
	RepairResolve   RepairAction = "resolve"   // as ResolveUndo, for each stuck step
	RepairDelete    RepairAction = "delete"    // an ended run is forgotten with its children, and erased from the hubs' files

	// These two end a failed run that is parked because it has steps whose Undo was never called.
	RepairRollback RepairAction = "rollback" // those steps are undone first, the last one first
	RepairKeep     RepairAction = "keep"     // they stay done

	// RepairAcknowledge records that an operator has seen the [Run.Untaken] signals of a run. Until then the run has the
	// label distgear:signals=untaken, is kept, and is a finding of the doctor.
	RepairAcknowledge RepairAction = "acknowledge"
)

// Repaired is the result of a [Repair] for one run. Repairs of tasks and purges of queues report in the same form.
type Repaired struct {
	ID     RunID        `json:"id"`
	State  RunState     `json:"state,omitempty"` // before the repair; empty if the run could not be read
	Result RepairResult `json:"result"`
	Why    string       `json:"why,omitempty"` // it was skipped, or has failed; in a dry run also a warning, such as the steps that Force repeats
}

// A RepairResult is the kind of a [Repaired].
type RepairResult string

// The results. In a dry run they say what would happen.
const (
	RepairDone    RepairResult = "done"    // the run has got the decision; it may still fail again
	RepairSkipped RepairResult = "skipped" // the action does not apply to the run
	RepairFailed  RepairResult = "failed"  // the run may not have got the decision: repeat the repair
)

// A RepairSummary counts the runs of a [Repair]. Once that is complete, the other counts add up to Matched.
type RepairSummary struct {
	Matched int `json:"matched"`
	Done    int `json:"done"`
	Skipped int `json:"skipped"`
	Failed  int `json:"failed"`

	// Warning says which data of a deletion may stay in the hubs' files although the deletion is complete.
	Warning string `json:"warning,omitempty"`
}
