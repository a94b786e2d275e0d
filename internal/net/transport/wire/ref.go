package wire

import (
	"encoding/binary"
	"strconv"
	"strings"
)

// tagRef is the first byte of a payload that is a Ref. Package codec defines the other tags.
const tagRef = 'R'

// Ref refers to a payload that is in the broker's object store because it is too large for a message.
type Ref struct {
	Name string // in the store
	Size uint64 // of the payload, in bytes
}

// AppendRef appends r, encoded as a payload.
func AppendRef(b []byte, r Ref) []byte {
	b = binary.AppendUvarint(append(b, tagRef), r.Size)
	return append(b, r.Name...)
}

// IsRef reports whether a payload begins with the tag of a Ref.
func IsRef(payload []byte) bool { return len(payload) > 0 && payload[0] == tagRef }

// ParseRef decodes a Ref. It returns false if the payload is not one.
func ParseRef(payload string) (Ref, bool) {
	if len(payload) == 0 || payload[0] != tagRef {
		return Ref{}, false
	}

	size, n := binary.Uvarint([]byte(payload[1:min(len(payload), 1+binary.MaxVarintLen64)]))
	if n <= 0 {
		return Ref{}, false
	}
	return Ref{payload[1+n:], size}, true
}

// TaskObject returns the name in the object store for a payload of a task. part distinguishes the
// payloads of one task, and must not contain a slash.
func TaskObject(executor, id, part string) string {
	return "task/" + strconv.QuoteToASCII(executor) + "/" + strconv.QuoteToASCII(id) + "/" + part
}

// ParseTaskObject returns the executor and task ID in a name that TaskObject made.
func ParseTaskObject(name string) (executor, id string, ok bool) {
	rest, ok := strings.CutPrefix(name, "task/")
	if !ok {
		return "", "", false
	}

	if executor, rest, ok = cutQuoted(rest); !ok {
		return "", "", false
	}
	if id, rest, ok = cutQuoted(rest); !ok || strings.Contains(rest, "/") {
		return "", "", false
	}
	return executor, id, true
}

// cutQuoted cuts a quoted string and the slash after it from the front of s.
func cutQuoted(s string) (text, rest string, ok bool) {
	q, err := strconv.QuotedPrefix(s)
	if err != nil {
		return "", "", false
	}
	if text, err = strconv.Unquote(q); err != nil {
		return "", "", false
	}

	rest, ok = strings.CutPrefix(s[len(q):], "/")
	return text, rest, ok
}

// stepPart begins the last part of the name of a value that is on its way to or from a step.
const stepPart = "step-"

// StepObject is TaskObject for such a value.
func StepObject(executor, id, unique string) string { return TaskObject(executor, id, stepPart+unique) }

// IsStepObject reports whether StepObject has made a name.
func IsStepObject(name string) bool {
	_, _, ok := ParseTaskObject(name)
	return ok && strings.HasPrefix(name[strings.LastIndexByte(name, '/')+1:], stepPart)
}

// ParseStepRef decodes a Ref to a StepObject. It returns false for any other payload.
func ParseStepRef(payload []byte) (Ref, bool) {
	if !IsRef(payload) {
		return Ref{}, false
	}
	ref, ok := ParseRef(string(payload))
	return ref, ok && IsStepObject(ref.Name)
}
