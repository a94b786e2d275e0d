package codec

import (
	"encoding/json"
	"strings"
)

// A write may add a field to a value that has a zero which the writer's type lacks. If the field was renamed, the zero
// must not stay, or a program with the former name would read it and miss the new value. But it must not go either:
// release 0.5.0 writes a pointer to zero like any zero, and a reader would get nil. So the zero is set aside, under its
// name with asideSuffix. A reader for which it is zero ignores it; a reader for which it is set refuses the value.
const asideSuffix = "~"

// setAside returns a member that looks zero under its name with asideSuffix.
func (m jsonMember) setAside() jsonMember {
	m.name = m.fieldName() + asideSuffix
	quoted, _ := json.Marshal(m.name) // a string has no errors
	m.key = append(quoted, ':')
	return m
}

// fieldName returns the name that the member had before it was set aside, if it was.
func (m jsonMember) fieldName() string {
	if name, ok := strings.CutSuffix(m.name, asideSuffix); ok && !m.isSet() {
		return name
	}
	return m.name
}
