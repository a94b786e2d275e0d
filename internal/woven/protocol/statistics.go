package protocol

// This file is the right to use a state's statistics: the counters that distgear.yaml lists under that key.
//
// One right stands for all of them. Its messages are those of a token whose Key has the Object 0, and they need
// feature level 10. Count is a Use.
//
//   - Want has the digest of the sender's list as Key.Offset, which is never 0. A copy sends one with NoUse before
//     its first Enter, and that gets no answer. It has at most one other Want open.
//   - Grant answers that, with the Use that was wanted or with UseByWord. It replaces what the copy has.
//   - Recall asks the copy to give its right back in a commit. Without Write it may keep UseToAdd, by KeepRead.

// A Use is what a copy may do with the statistics.
type Use uint8

// The uses. Each but NoUse excludes the others in all other copies.
const (
	NoUse Use = iota

	// UseToAdd allows additions whose results are unused. Any number of copies have it at once.
	UseToAdd

	// UseAlone allows all operations. Its Grant follows the commits with all additions of the other copies.
	UseAlone

	// UseByWord allows an operation with the token of its word. It is the only use while some copy that has joined, or
	// wants to, has another list or none.
	UseByWord
)

// EnvStatistics lists the fields, struct types and roots whose counters are statistics, separated by commas.
const EnvStatistics = "DISTGEAR_WOVEN_STATISTICS"
