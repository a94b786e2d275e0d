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

	// EnvLosses is how often a goroutine may be lost at the same point until no further member gets it.
	EnvLosses = "DISTGEAR_WOVEN_LOSSES"

	// EnvCapacity is the most bytes that the machine, the control group and the resource limits allow the process.
	EnvCapacity = "DISTGEAR_WOVEN_CAPACITY"
)

// DefaultLosses stands for an EnvLosses that is missing or 0.
const DefaultLosses = 3

// A Shortage is the way in which a process has run out of memory.
type Shortage uint8

// The shortages.
const (
	NoShortage     Shortage = iota
	MemoryRefused           // Go's runtime has ended the process with a fatal error
	KilledByKernel          // Linux has ended it
)

// Describe returns what a message says behind the name of a process that could have so many bytes, or 0 if that is unknown.
func (s Shortage) Describe(capacity int64) string {
	text := "ran out of memory"
	if capacity > 0 {
		text += " (it may use " + decimal(uint64(capacity>>20)) + " MiB)"
	}
	if s == KilledByKernel {
		text += ", and the kernel killed it"
	}
	return text
}

// An Introduction is the Body of a member's first Commit, which the hub passes to all other processes unread.
type Introduction struct {
	Features uint64 // of its processor
	Label    string
	Capacity int64    // see EnvCapacity
	Shortage Shortage // only in an Obituary
}

// Obituary returns the frame that a launcher adds to the stream of a member that has run out of memory. It is a second
// Introduction, which rules out no feature, and so changes nothing in a build that knows no shortages.
func Obituary(label string, capacity int64, shortage Shortage) []byte {
	return Introduction{Features: 1<<64 - 1, Label: label, Capacity: capacity, Shortage: shortage}.Frame()
}

// Frame returns the Commit with the introduction.
func (i Introduction) Frame() []byte {
	var w Writer
	w.Uint(i.Features)
	w.Text(i.Label)
	w.Uint(uint64(i.Capacity))
	w.Byte(byte(i.Shortage))
	return (&Message{Kind: Commit, Body: w}).Append(nil)
}

// ParseIntroduction reads the Body of such a Commit.
func ParseIntroduction(body []byte) Introduction {
	r := Reader{Rest: body}
	return Introduction{Features: r.Uint(), Label: r.Text(), Capacity: int64(r.Uint()), Shortage: Shortage(r.Byte())}
}
