package proto

import "time"

// The verbs of a woven program. Each is answered OK; all else that the session learns comes in the
// outputs of package machine/program, which answer no request.
const (
	VerbProgramAttach   Verb = Verb(KindProgram)<<4 + iota // A: the role; Key: the build ID; B: for an importer, the state's last copy
	VerbProgramWrite                                       // Val: the next bytes from the process
	VerbProgramConsumed                                    // A: further bytes that were passed to the process
	VerbProgramLeave
	VerbProgramEnd // A: the exit code, as two's complement; Val: the text

	// VerbProgramStore changes the run's store. A: the number of the write; Val: changes, as in a
	// wire.StoreWrite. The answer's Num is the number of their bytes that are done with.
	VerbProgramStore

	// VerbProgramFetch fetches chunks of a lazy array, from LevelHeap on. Val: a request of protocol/chunks.go.
	// The answer comes in pieces, each with the number of bytes that follow it as its Num.
	VerbProgramFetch

	// VerbProgramDrop deletes the state of copies. It is Refused while Num copies are attached, and Invalid without a state.
	VerbProgramDrop

	// VerbProgramHandOver asks the active copy of a state to give up its role. It is Refused unless a copy stands by, and
	// Invalid unless one is active, which it can be only from LevelDeploys on.
	VerbProgramHandOver

	// VerbProgramChange is a step of an operator's change of a state, from LevelStateTools on. A is from
	// ChangeStep.OfAttempt. The answer's Num has the latest attempt likewise, with its coordinator.PausePhase for the step.
	VerbProgramChange
)

// ProgramPrefix begins the name of a program's object. The name of the program follows.
const ProgramPrefix = "distgear.program/"

// LobbyMark follows the build ID of a direct run, of which the hub keeps only a lobby. The sessions there are launchers,
// and their numbers are not those of the run's processes.
const LobbyMark = "+direct."

// KindOfState is the ObjectState.Kind of a program's object while it has the state of copies.
const KindOfState = "state"

// ProgramStopID is the ID of a pages.Envelope that orders a relay to end its run. The Body says why.
// No request to the store has this ID.
const ProgramStopID = 0

// ProgramQuery asks the deciding hub where the runs of a program are kept. It travels as JSON.
type ProgramQuery struct {
	ID      uint64 `json:"id"` // names the subject of the answer
	Name    string `json:"name"`
	Durable bool   `json:"durable"`
	Process uint32 `json:"process,omitempty"` // unless 0, the answer is to name this process of the run
	Heap    bool   `json:"heap,omitempty"`    // false only from a build of release 0.2.0, which the hub refuses
	Copy    bool   `json:"copy,omitempty"`    // the name is that of a state of copies; the hub ignores Durable
}

// ProgramAnswer answers a ProgramQuery.
type ProgramAnswer struct {
	Prefix  string `json:"prefix"`            // of the subjects on which to open a session
	TTL     uint64 `json:"ttl"`               // the hub's time-to-live for nodes, ms
	Refusal string `json:"refusal,omitempty"` // why the program cannot run as asked
	Level   Level  `json:"level,omitempty"`   // the highest that the hub understands
	Refused string `json:"refused,omitempty"` // of a recent ProgramReport
	Durable bool   `json:"durable,omitempty"` // for a copy: the state outlives this hub

	Capabilities

	// HasState says that a copy has joined a state of this name.
	HasState bool `json:"hasState,omitempty"`

	// NoRoom is why the processes of a durable run must send nothing for now.
	NoRoom string `json:"noRoom,omitempty"`

	// Of ProgramQuery.Process, if the hub has had a report of it.
	ProcessName string `json:"processName,omitempty"`
	ProcessHost string `json:"processHost,omitempty"`
}

// Capabilities is the part of a ProgramAnswer without which a build of release 0.5.0 takes the hub for an older one.
type Capabilities struct {
	Store       bool `json:"store,omitempty"`
	Status      bool `json:"status,omitempty"`
	Heap        bool `json:"heap,omitempty"`
	Copies      bool `json:"copies,omitempty"`
	Roles       bool `json:"roles,omitempty"`
	Checkpoints bool `json:"checkpoints,omitempty"`
	Notices     bool `json:"notices,omitempty"`
	Lobbies     bool `json:"lobbies,omitempty"`

	// A hub of 0.5.0 sets one of these, for a run or for a copy, if the cluster's level allows all that they need.
	LazyResults bool `json:"lazyResults,omitempty"`
	StateTools  bool `json:"stateTools,omitempty"`
}

// AllCapabilities returns the Capabilities of this release.
func AllCapabilities() Capabilities {
	return Capabilities{true, true, true, true, true, true, true, true, true, true}
}

// IsBelowMinLevel reports whether the hub that has answered, or its cluster, is too old for this build.
func (a *ProgramAnswer) IsBelowMinLevel() bool {
	return a.Level < MinLevel || a.Refusal == "" && !a.LazyResults && !a.StateTools
}

// ProgramReport tells all hubs the usage of a running program. It travels as JSON.
type ProgramReport struct {
	Name  string       `json:"name"`
	Usage ProgramUsage `json:"usage"`

	// Refused, unless empty, is why the sender could not join the program. It then has no Usage.
	Refused string `json:"refused,omitempty"`
}

// ProgramUsage says how much of a program's memory is where; shared.ProgramInfo explains the fields.
type ProgramUsage struct {
	Objects         uint64        `json:"objects"`
	Bytes           uint64        `json:"bytes"`
	PagedMaps       uint64        `json:"paged_maps"`
	Resident        uint64        `json:"resident"`
	Evicted         uint64        `json:"evicted"`
	Faults          uint64        `json:"faults"`
	FaultsPerSecond float64       `json:"faults_per_second"`
	Collections     uint64        `json:"collections"`
	LastCollection  time.Duration `json:"last_collection"`
	LastFreed       uint64        `json:"last_freed"`
}
