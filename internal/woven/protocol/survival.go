package protocol

// The modes in which members take checkpoints of their goroutines. With none of them, a goroutine that has had an
// effect is lost with its member.
const (
	ModeSurvive       = "survive"        // a member pauses while checkpoints cost too much
	ModeSurviveAlways = "survive-always" // it pays any price
	ModePauses        = "pauses"         // for tests: ModeSurviveAlways, but with many short pauses
	ModeMoves         = "moves"          // for tests: ModeSurviveAlways, and each goroutine is rebuilt after each operation
)

// ModeLosses has home print a line for each member that is lost while the program goes on.
const ModeLosses = "losses"

const (
	// EnvRepeat lists, like EnvHome, the goroutines whose effects outside the program may happen twice.
	EnvRepeat = "DISTGEAR_WOVEN_REPEAT"

	// EnvGrace is the number of milliseconds for which a member that was asked to leave waits for the next
	// checkpoints of its goroutines. Each member reads its own.
	EnvGrace = "DISTGEAR_WOVEN_GRACE"
)
