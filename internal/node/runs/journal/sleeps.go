package journal

import (
	"encoding/binary"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/base/durations"
)

// SleepKeyValue names the Value record that directly precedes a Slept record. It holds the Call.Key of the sleep.
const SleepKeyValue = "asked for"

// The name of the Value record with the result of a sleep is sleepPrefix, the sleep's number and a suffix.
const (
	sleepPrefix         = "sleep "
	sleepEndSuffix      = " is over"
	sleepRivalSuffix    = " raced with"
	sleepExtendedSuffix = " was extended"
	sleepKeySuffix      = " is now asked for as"
	sleepFailSuffix     = " was broken off"
)

// SleepForKey returns the Call.Key of a sleep with a length.
func SleepForKey(d time.Duration) string { return "sleep of " + d.String() }

// SleepUntilKey returns the Call.Key of a sleep with an end.
func SleepUntilKey(t time.Time) string { return sleepUntilPrefix + t.UTC().Format(time.RFC3339Nano) }

const sleepUntilPrefix = "sleep until "

// IsSleepUntil reports whether a Call.Key is that of a sleep with an end.
func IsSleepUntil(key string) bool { return strings.HasPrefix(key, sleepUntilPrefix) }

// SleepCall is a recorded call of Sleep or SleepUntil.
type SleepCall struct {
	Call

	Until    int64  // ns since 1970
	Number   int    // within the run, from 1
	Err      []byte // the error that ended the call early, if any
	Extended bool   // a changed handler has moved Until

	FormerKey string   // the Key before the latest ChangeKey; empty without one
	ChangedAt Position // the end of the journal at that time
}

// ErrName returns the name of the Value record that holds Err.
func (n *SleepCall) ErrName() string { return sleepPrefix + strconv.Itoa(n.Number) + sleepFailSuffix }

// EndName returns the name of the Value record which says that the sleep has lasted until its end.
func (n *SleepCall) EndName() string { return sleepPrefix + strconv.Itoa(n.Number) + sleepEndSuffix }

// RivalName returns the name of the Value record that holds Rival.
func (n *SleepCall) RivalName() string {
	return sleepPrefix + strconv.Itoa(n.Number) + sleepRivalSuffix
}

func (n *SleepCall) extendedName() string {
	return sleepPrefix + strconv.Itoa(n.Number) + sleepExtendedSuffix
}

// Extend gives the sleep a later end, in ns since 1970, and returns the record of that.
func (n *SleepCall) Extend(until int64) *Record {
	n.Until, n.Extended = until, true
	return &Record{Kind: Value, Name: n.extendedName(), Input: binary.AppendVarint(nil, until)}
}

func (n *SleepCall) keyName() string { return sleepPrefix + strconv.Itoa(n.Number) + sleepKeySuffix }

// ChangeKey lets a call with another key claim the sleep from now on, and returns the record of that.
func (h *History) ChangeKey(n *SleepCall, key string) *Record {
	h.byKey[n.Key] = keyedCalls{all: slices.DeleteFunc(h.byKey[n.Key].all, func(c *Call) bool { return c == &n.Call })}
	n.FormerKey, n.Key, n.ChangedAt = n.Key, key, h.Last
	h.fileByKey(&n.Call)
	return &Record{Kind: Value, Name: n.keyName(), Input: []byte(key)}
}

func isSleepNote(name string) bool {
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(name, suffix) }
	return strings.HasPrefix(name, sleepPrefix) && slices.ContainsFunc([]string{sleepEndSuffix, sleepRivalSuffix, sleepExtendedSuffix, sleepKeySuffix}, hasSuffix)
}

// addSlept files a Slept record.
func (h *History) addSlept(until int64) {
	n := &SleepCall{Until: until, Number: len(h.sleeps) + 1}
	n.Sleep, h.sleeps = n, append(h.sleeps, n)
	h.addCall(&n.Call, SleptCall, h.nextSleepKey)

	h.hasOldSleep = h.hasOldSleep || h.nextSleepKey == ""
	h.nextSleepKey = ""
}

// addSleepValue files a Value record under its sleep, and reports whether it has one.
func (h *History) addSleepValue(name string, v []byte) bool {
	if name == SleepKeyValue {
		h.nextSleepKey = string(v)
		return true
	}

	rest, ok := strings.CutPrefix(name, sleepPrefix)
	if !ok {
		return false
	}
	digits, _, _ := strings.Cut(rest, " ")
	number, err := strconv.Atoi(digits)
	if err != nil || number < 1 || number > len(h.sleeps) {
		return false
	}

	n := h.sleeps[number-1]
	switch name {
	case n.ErrName():
		n.Err = v
	case n.EndName():
	case n.extendedName():
		n.Until, _ = binary.Varint(v)
		n.Extended = true
		return true
	case n.keyName():
		h.ChangeKey(n, string(v))
		return true
	case n.RivalName():
		n.Rival = string(v)
		return true
	default:
		return false
	}
	h.endCall(&n.Call)
	return true
}

// AddSleep returns a sleep that is not in the journal yet.
func (h *History) AddSleep(until time.Time) *SleepCall {
	n := &SleepCall{Call: Call{Kind: SleptCall, Claimed: true}, Until: durations.UnixNanos(until), Number: len(h.sleeps) + 1}
	h.sleeps = append(h.sleeps, n)
	return n
}

// The sleeps of earlier releases are matched approximately, because the journal has only their end and the time of
// writing.
const (
	tightTolerance = 50 * time.Millisecond // the first sleep within this difference is taken
	looseTolerance = time.Second           // otherwise the nearest one within this difference
)

// SleepOfAbout returns the unclaimed sleep that lasts about d, or nil.
func (h *History) SleepOfAbout(d time.Duration) *SleepCall {
	return h.nearestSleep(func(n *SleepCall) time.Duration {
		if n.Until < n.BeganAt { // recorded in a replay, when it was already over
			return looseTolerance - 1
		}
		return time.Duration(n.Until - durations.UnixNanos(time.Unix(0, n.BeganAt).Add(d)))
	})
}

// SleepUntilAbout returns the unclaimed sleep that ends at about end, or nil. It serves handlers that compute the
// duration from the clock.
func (h *History) SleepUntilAbout(end time.Time) *SleepCall {
	return h.nearestSleep(func(n *SleepCall) time.Duration { return time.Duration(n.Until - durations.UnixNanos(end)) })
}

// nearestSleep returns the unclaimed sleep with the smallest difference, within the tolerances.
func (h *History) nearestSleep(difference func(n *SleepCall) time.Duration) *SleepCall {
	var best *SleepCall
	least := looseTolerance
	for _, n := range h.sleeps {
		if n.Claimed {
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
	return best
}

// NextSleep returns the first unclaimed sleep, or nil.
func (h *History) NextSleep() *SleepCall {
	for _, n := range h.sleeps {
		if !n.Claimed {
			return n
		}
	}
	return nil
}
