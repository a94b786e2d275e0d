package journal

import (
	"strings"

	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

// A key with a mark of the run's input is recorded as a retry records its keys, because an owner of release 0.5.0
// honors those. It looks for them only in a journal that counts its retries, so the first such key comes with a count
// of zero.

// noRetries is the retriesValue of a run that was not retried.
const noRetries = "0"

// BeginKeys reports whether the journal needs a KeysRecord before a KeyRecord. The caller must then add that.
func (h *History) BeginKeys() bool {
	if len(h.values[retriesValue]) > 0 {
		return false
	}

	if h.values == nil {
		h.values = map[string][][]byte{}
	}
	h.values[retriesValue] = [][]byte{[]byte(noRetries)}
	return true
}

// KeysRecord returns the record that precedes the first KeyRecord.
func KeysRecord() *Record { return &Record{Kind: Value, Name: retriesValue, Input: []byte(noRetries)} }

// KeyRecord returns the record that gives a step a key with a mark.
func KeyRecord(plan, step, key string) *Record {
	return &Record{Kind: Value, Name: keyValue + plan + "/" + step, Input: retryKey{key: key}.encode()}
}

// RecordedKey returns the key that a mark or a retry has given to a step, or "" if the step has its usual key.
func (h *History) RecordedKey(plan, step string) string { return h.recordedKey(plan, step).key }

// HasRetryKey reports whether a retry has decided on the key of a step.
func (h *History) HasRetryKey(plan, step string) bool {
	k := h.recordedKey(plan, step)
	stem := strings.TrimSuffix(k.key, wire.DoSuffix)
	return k.stands || k.key != "" && ids.Unmarked(stem) == stem
}

func (h *History) recordedKey(plan, step string) retryKey {
	if recorded := h.values[keyValue+plan+"/"+step]; len(recorded) > 0 {
		return parseRetryKey(recorded[0])
	}
	return retryKey{}
}

// markOf returns the mark in a recorded key, or "". usual is the step's usual key without its suffix.
func markOf(key, usual string) string {
	rest, ok := strings.CutPrefix(strings.TrimSuffix(key, wire.DoSuffix), usual+"~")
	digits, _, _ := strings.Cut(rest, "~") // the number of a retry may follow
	if mark := "~" + digits; ok && ids.Unmarked(usual+mark) == usual {
		return mark
	}
	return ""
}
