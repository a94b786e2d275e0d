package ledger

// KindLift is the command that lifts a quarantine: its ID → LiftAnswer.
const KindLift = "hub.lift-quarantine"

// LiftAnswer is the answer to a KindLift.
type LiftAnswer struct {
	Found bool   `json:"found"`           // there was such a quarantine
	Error string `json:"error,omitempty"` // why it is not known whether the quarantine was lifted
}
