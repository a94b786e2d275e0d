package codec

import (
	"bytes"
	"slices"
)

// JSON alone does not say whether its writer has omitted a field or has never known it, nor which of its names a check
// has ignored. A list of marks after the JSON says so. A mark is 24 bits of a path's hash, written as white space, so
// it changes nothing for other readers.
const (
	markDigits = " \t\r\n"
	markLength = 12
)

// A pathHash is the FNV-1a hash of a path such as Items[].Amount.
type pathHash uint32

const emptyPath pathHash = 2166136261

func (h pathHash) add(text string) pathHash {
	for i := range len(text) {
		h = (h ^ pathHash(text[i])) * 16777619
	}
	return h
}

func (h pathHash) appendMark(marks []byte) []byte {
	h ^= h >> 24
	for i := range markLength {
		marks = append(marks, markDigits[h>>(2*i)&3])
	}
	return marks
}

// pathMarks is a set of marks.
type pathMarks map[string]bool

// pathMarksOf returns the marks after JSON.
func pathMarksOf(data []byte) pathMarks {
	marks := pathMarks{}
	for mark := range slices.Chunk(data[len(bytes.TrimRight(data, markDigits)):], markLength) {
		marks[string(mark)] = true
	}
	return marks
}

func (m pathMarks) has(path string) bool {
	var room [markLength]byte
	return m[string(emptyPath.add(path).appendMark(room[:0]))]
}

// markOmitted appends the marks of the fields that the JSON at payload[from:] lacks, if the type has such marks.
func (ti *typeInfo) markOmitted(payload []byte, from int) []byte {
	if !ti.marksOmitted || !ti.mayOmit {
		return payload
	}

	payload = bytes.TrimRight(payload, markDigits)
	omitted, _ := ti.shape.findOmitted(payload, from, emptyPath, make([]pathHash, 0, 16))
	for _, path := range omitted {
		payload = path.appendMark(payload)
	}
	return payload
}

// findOmitted adds the fields that the value at b[i:] lacks to a list without duplicates. It also returns the end of
// the value.
func (s *shape) findOmitted(b []byte, i int, path pathHash, omitted []pathHash) (_ []pathHash, end int) {
	if s == nil || s.floatBits != 0 || i >= len(b) || b[i] != '{' && b[i] != '[' {
		return omitted, skipValue(b, i)
	}

	c := cursor{b: b, i: i, isObject: b[i] == '{'}
	if !s.isStruct {
		for c.next() {
			omitted, c.i = s.elem.findOmitted(b, c.i, path.add("[]"), omitted)
		}
		return omitted, c.i
	}

	if path != emptyPath {
		path = path.add(".")
	}
	isPresent := append(make([]bool, 0, 32), make([]bool, len(s.fields))...)
	for c.next() {
		if index, ok := s.indexAt(&c); ok {
			isPresent[index] = true
			omitted, c.i = s.fields[index].shape.findOmitted(b, c.i, path.add(s.fields[index].Name), omitted)
		} else {
			c.i = skipValue(b, c.i)
		}
	}
	for index, ok := range isPresent {
		if field := path.add(s.fields[index].Name); !ok && !slices.Contains(omitted, field) {
			omitted = append(omitted, field)
		}
	}
	return omitted, c.i
}
