package journal

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
)

// Names of Value records, and their prefixes.
const (
	// SignalValue is the prefix for a signal that was taken.
	SignalValue = "signal "
	// NoSignal is the prefix for the error that ended a wait for a signal.
	NoSignal = "gave up on signal "
	// DeadlineValue is the prefix for the deadline of a call, in ns since 1970.
	DeadlineValue = "deadline of "
	// ParkedValue names the full reason why the run was parked.
	ParkedValue = "parked because"
	// VersionValue names the version of the handler that began the run.
	VersionValue = "version"
)

const sleepPrefix = "sleep "

// newerJournal is the part of ErrNewer that all releases have in the reason why they have parked a run.
const newerJournal = "written by a newer version"

// NeedsNewerRelease reports whether the reason why a run is parked is that its owner could not read the journal.
func NeedsNewerRelease(reason string) bool { return strings.Contains(reason, newerJournal) }

// NeedsOtherVersion reports whether the reason why a run is parked, which may be truncated, is that
// another version of the handler wrote its journal, or has to begin it.
func NeedsOtherVersion(reason string) bool {
	for _, part := range []string{
		"has another shape than the journal",
		"cannot go on in another shape",
		"and this handler returned without coming to it",
		"was begun by version",
		"was raised by version",
		newerJournal,
	} {
		if strings.Contains(reason, part) {
			return true
		}
	}
	return false
}

// SleepCall is a recorded call of Sleep.
type SleepCall struct {
	Until  int64  // ns since 1970
	Began  int64  // likewise
	Number int    // within the run, from 1
	Err    []byte // the error that ended the call early, if any
	taken  bool
}

// ErrName returns the name of the Value record that holds Err.
func (n *SleepCall) ErrName() string { return sleepPrefix + strconv.Itoa(n.Number) + " was broken off" }

// EndAfter returns the Until that the call has if it sleeps for d.
func (n *SleepCall) EndAfter(d time.Duration) int64 {
	return durations.UnixNanos(time.Unix(0, n.Began).Add(d))
}

// SignalWait is the recorded result of a wait for a signal.
type SignalWait struct {
	Name  string
	Ref   MessageRef // zero if the handler cannot reply
	Value []byte
	Err   []byte // the error that ended the wait without a signal, if any
	order int    // among all waits of the journal
}

// addValue files a Value record under the signals, the raises, the sleeps or the plain values.
func (h *History) addValue(name string, v []byte) {
	if name == MessageValue {
		h.nextRef = parseMessageRef(v)
		return
	}
	if h.addRaise(name, v) || h.addPassedOver(name) {
		return
	}
	if strings.HasPrefix(name, ReplyValue) {
		h.AddReply(parseMessageRef(v))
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

	if rest, ok := strings.CutPrefix(name, sleepPrefix); ok {
		number, _, _ := strings.Cut(rest, " ")
		if n, err := strconv.Atoi(number); err == nil && n > 0 && n <= len(h.sleeps) && h.sleeps[n-1].ErrName() == name {
			h.sleeps[n-1].Err = v
			return
		}
	}

	if h.values == nil {
		h.values = map[string][][]byte{}
	}
	h.values[name] = append(h.values[name], v)
}

func (h *History) addSignalWait(signal string, w *SignalWait) {
	if h.signals == nil {
		h.signals = map[string][]*SignalWait{}
	}
	w.Name, w.order = signal, h.signalWaits
	h.signalWaits++
	h.signals[signal] = append(h.signals[signal], w)
}

// HasUnreached reports whether the replay has yet to reach a plan, a sleep or a wait for a signal.
func (h *History) HasUnreached() bool {
	for _, waits := range h.signals {
		if len(waits) > 0 {
			return true
		}
	}
	return h.NextSleep(false) != nil || slices.ContainsFunc(h.Plans, (*PlanHistory).IsAwaited)
}

// Sleeps are matched approximately, because the journal has only their end and the time of writing.
const (
	tightTolerance = 50 * time.Millisecond // the first sleep within this difference is taken
	looseTolerance = time.Second           // otherwise the nearest one within this difference
)

// SleepFor consumes the recorded sleep that lasts about d, or returns nil.
func (h *History) SleepFor(d time.Duration) *SleepCall {
	return h.takeNearestSleep(func(n *SleepCall) time.Duration {
		if n.Until < n.Began { // recorded in a replay, when it was already over
			return looseTolerance - 1
		}
		return time.Duration(n.Until - n.EndAfter(d))
	})
}

// SleepUntil consumes the recorded sleep that ends at about end, or returns nil. It serves handlers
// that compute the duration from the clock.
func (h *History) SleepUntil(end time.Time) *SleepCall {
	return h.takeNearestSleep(func(n *SleepCall) time.Duration { return time.Duration(n.Until - durations.UnixNanos(end)) })
}

// takeNearestSleep consumes the sleep with the smallest difference, within the tolerances.
func (h *History) takeNearestSleep(difference func(n *SleepCall) time.Duration) *SleepCall {
	var best *SleepCall
	least := looseTolerance
	for _, n := range h.sleeps {
		if n.taken {
			continue
		}
		off := difference(n).Abs()
		if off < least {
			best, least = n, off
		}
		if off < tightTolerance {
			break
		}
	}

	if best != nil {
		best.taken = true
	}
	return best
}

// NextSleep returns the first unconsumed sleep, or nil. With take, it consumes the sleep.
func (h *History) NextSleep(take bool) *SleepCall {
	i := slices.IndexFunc(h.sleeps, func(n *SleepCall) bool { return !n.taken })
	if i < 0 {
		return nil
	}
	h.sleeps[i].taken = take
	return h.sleeps[i]
}

// AddSleep adds a sleep that is not in the journal yet, as already consumed.
func (h *History) AddSleep(now, until time.Time) *SleepCall {
	n := &SleepCall{Until: durations.UnixNanos(until), Began: now.UnixNano(), Number: len(h.sleeps) + 1, taken: true}
	h.sleeps = append(h.sleeps, n)
	return n
}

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
