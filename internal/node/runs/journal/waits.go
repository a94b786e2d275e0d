package journal

import (
	"slices"
	"strings"
)

// Names of Value records, and their prefixes.
const (
	// SignalValue is the prefix for a signal that was taken.
	SignalValue = "signal "
	// NoSignal is the prefix for the error that ended a wait for a signal.
	NoSignal = "gave up on signal "
	// RivalValue is the prefix, before the name of the preceding record, for the Call.Rival of a wait for a signal.
	RivalValue = "rival of "
	// DeadlineValue is the prefix for the deadline of a call, in ns since 1970.
	DeadlineValue = "deadline of "
	// ParkedValue names the full reason why the run was parked.
	ParkedValue = "parked because"

	// ReadingValue, followed by a hash of a stored value, names what its first reader made of it.
	ReadingValue = "read "
	// VersionValue names the version of the handler that began the run.
	VersionValue = "version"
)

// newerJournal is the part of ErrNewer that all releases have in the reason why they have parked a run.
const newerJournal = "written by a newer version"

// ApprovalPrefix begins the name of the signals that carry an approval or a refusal.
const ApprovalPrefix = "approve "

// HandlerPanic begins the reason of a run whose handler has panicked.
const HandlerPanic = "its handler has panicked: "

// NoWorkerFits begins the reason of a run that is parked because all workers have refused a value of a step.
const NoWorkerFits = "no worker fits step"

// ChangeRefused begins the reason of a run that is parked because each replay would repeat a change of its handler.
const ChangeRefused = "its handler must be fixed: "

// NeedsOtherVersion reports whether the reason why a run is parked, which may be truncated, is that
// another version of the handler wrote its journal, or has to begin it.
func NeedsOtherVersion(reason string) bool {
	for _, part := range []string{
		"has another shape than the journal",
		"cannot go on in another shape",
		"and this handler returned without coming to it",
		"was begun by version",
		"was raised by version",
		"does not fit its type", // codec.ErrMisfit
		NoWorkerFits,
		ChangeRefused,
		newerJournal,
	} {
		if strings.Contains(reason, part) {
			return true
		}
	}
	return false
}

// WasParkedFor reports whether the run was parked for a reason with some words, and no adoption has ended since.
func (h *History) WasParkedFor(words string) bool {
	return slices.ContainsFunc(h.parkedFor, func(reason []byte) bool { return strings.Contains(string(reason), words) })
}

// SignalWait is a recorded wait for a signal, with its result unless it is open.
type SignalWait struct {
	Call

	Name  string
	Ref   MessageRef // zero if the handler cannot reply
	Value []byte
	Err   []byte // the error that ended the wait without a signal, if any

	inRace bool // it was a wait in Run.First
}

// addValue files a Value record under the signals, the raises, the sleeps or the plain values.
func (h *History) addValue(name string, v []byte) {
	if name == MessageValue {
		h.nextRef = parseMessageRef(v)
		return
	}
	if h.addRaise(name, v) || h.addPassedOver(name) || h.addMark(name, v) || h.addAdopted(name, v) || h.addSleepValue(name, v) || h.addDeadline(name, v) {
		return
	}
	if strings.HasPrefix(name, ReplyValue) {
		h.AddReply(parseMessageRef(v))
		return
	}

	if strings.HasPrefix(name, RivalValue) {
		h.addRival(string(v))
		return
	}

	if signal, ok := strings.CutPrefix(name, SignalValue); ok {
		h.addSignalWait(signal, &SignalWait{Value: v, Ref: h.nextRef})
		h.nextRef = MessageRef{}
		return
	}
	if signal, ok := strings.CutPrefix(name, NoSignal); ok {
		h.addSignalWait(signal, &SignalWait{Err: v})
		return
	}

	switch name {
	case NowValue, RandValue, MembersValue:
		c := &Call{Result: v}
		h.addCall(c, ValueCall, name)
		h.endCall(c)
		return
	case replyDigestValue:
		h.addReplyDigest(v)
		return
	case openWaitValue:
		h.addOpenWait(string(v))
		return
	case FailureValue:
		h.Retried, h.isBeingAdopted = h.Last, false
		h.loosenAfterLastPlan()
		h.forgetKept()
		clear(h.openWaits)
	case ParkedValue:
		h.parkedFor = append(h.parkedFor, v)

		// The decision must not apply to a later version of the handler.
		if h.isBeingAdopted = false; NeedsOtherVersion(string(v)) {
			h.parkedForChange = h.Last
		}
	}

	h.endRaise(name)
	name = h.addChange(name, v)
	if h.values == nil {
		h.values = map[string][][]byte{}
	}
	h.values[name] = append(h.values[name], v)
}

func (h *History) addSignalWait(signal string, w *SignalWait) {
	w.Name, w.Signal = signal, w
	h.addCall(&w.Call, SignalCall, SignalKey(signal))
	h.endCall(&w.Call)
	h.closeDeadlines(signal)
	h.EndWaits(signal)
}

// addRival names the race of the wait in the preceding record. A retry by an earlier release may have dropped that.
func (h *History) addRival(rival string) {
	if n := len(h.Calls); n > 0 && h.Calls[n-1].Kind == SignalCall && h.Calls[n-1].End == h.Last-PositionStep {
		h.Calls[n-1].Rival, h.Calls[n-1].Signal.inRace = rival, true
	}
}

// SignalKey returns the Call.Key of a wait for a signal.
func SignalKey(name string) string { return SignalValue + name }

// FullParkedReason returns the full text of the reason why a run is parked, given the truncated one
// that the ledger keeps. It returns "" if the journal does not have it.
func FullParkedReason(units [][]byte, reason string) string {
	begins := strings.TrimSuffix(reason, "…")
	for _, u := range slices.Backward(units) {
		_, recs, err := Parse(u)
		if err != nil {
			return ""
		}
		for i := range recs {
			if r := &recs[i]; r.Kind == Value && r.Name == ParkedValue && strings.HasPrefix(string(r.Input), begins) {
				return string(r.Input)
			}
		}
	}
	return ""
}
