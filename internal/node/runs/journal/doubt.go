package journal

import "strings"

// RetrySignal is the name of the signal by which an operator's retry lets the next owner of a parked run adopt it, but
// only where that changes nothing about the steps that were sent. An owner that does not know the signal parks the run
// again. Users' names never begin with NUL.
const RetrySignal = "\x00retry"

// doubtMark precedes the last line of a reason that has a doubt.
const doubtMark = "\nbefore you adopt the run: "

// WithDoubt adds to the reason why a run is parked what harm its adoption may do. doubt may be empty.
func WithDoubt(reason, doubt string) string {
	switch {
	case doubt == "":
		return reason
	case DoubtIn(reason) != "":
		return reason + "; " + doubt
	}
	return reason + doubtMark + doubt
}

// DoubtIn returns the doubt that WithDoubt has added to a reason, or "".
func DoubtIn(reason string) string {
	if at := strings.LastIndex(reason, doubtMark); at >= 0 {
		return reason[at+len(doubtMark):]
	}
	return ""
}
