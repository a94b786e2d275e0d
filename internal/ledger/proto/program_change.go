package proto

// A ChangeStep is what a VerbProgramChange does. Package coordinator explains the steps. The numbers are stored.
type ChangeStep uint8

// The steps. The reservation ends with its session.
const (
	ChangeReserve ChangeStep = iota // Refused while another session has the state
	ChangePause                     // B: the copies' patience, in ns; Val: the harmless obstacles
	ChangeGiveUp
	ChangeStage // Val: a part of the change
	ChangeApply // Val: its last part; B: the Inputs of the pause
	ChangeLook
)

// OfAttempt returns the A of the step, for the attempt with a number.
func (s ChangeStep) OfAttempt(attempt uint64) uint64 { return attempt<<8 | uint64(s) }

// SplitChangeStep undoes ChangeStep.OfAttempt.
func SplitChangeStep(a uint64) (step ChangeStep, attempt uint64) { return ChangeStep(a), a >> 8 }
