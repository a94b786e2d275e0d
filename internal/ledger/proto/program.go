package proto

// The verbs of a woven program. Each is answered OK; all else that the session learns comes in the
// outputs of package machine/program, which answer no request.
const (
	VerbProgramAttach   Verb = Verb(KindProgram)<<4 + iota // A: the role; Key: the build ID
	VerbProgramWrite                                       // Val: the next bytes from the process
	VerbProgramConsumed                                    // A: further bytes that were passed to the process
	VerbProgramLeave
	VerbProgramEnd // A: the exit code, as two's complement; Val: the text
)

// ProgramPrefix begins the name of a program's object. The name of the program follows.
const ProgramPrefix = "distgear.program/"

// ProgramQuery asks the deciding hub where the runs of a program are kept. It travels as JSON.
type ProgramQuery struct {
	ID      uint64 `json:"id"` // names the subject of the answer
	Name    string `json:"name"`
	Durable bool   `json:"durable"`
}

// ProgramAnswer answers a ProgramQuery.
type ProgramAnswer struct {
	Prefix  string `json:"prefix"`            // of the subjects on which to open a session
	TTL     uint64 `json:"ttl"`               // the hub's time-to-live for nodes, ms
	Refusal string `json:"refusal,omitempty"` // why the program cannot run as asked
}
