package codec

import (
	"bytes"
	"reflect"
	"slices"
)

// A struct with UnmarshalJSON may read names that none of its fields has, such as those of an earlier format. Only an
// experiment shows which: the method ignores a member if it yields the same value without it. The rule applies to the
// ignored members as it does in any struct.

// maxProbes bounds the experiments for one struct, because each decodes it again. Further members count as ignored.
const maxProbes = 64

// asCompared returns JSON as it is compared with the shape: with current names, and without the members that only a
// method reads.
func (ti *typeInfo) asCompared(body []byte) []byte {
	if body = ti.withCurrentNames(body); ti.hasDecoders {
		return ti.shape.withoutConsumed(bytes.TrimSpace(body), nil)
	}
	return body
}

// withoutConsumed implements asCompared for a part of a value. isSame is nil unless an enclosing struct has a method.
func (s *shape) withoutConsumed(value []byte, isSame probe) []byte {
	if _, known := s.knowsAll(value, 0, 0); known || s.floatBits != 0 {
		return value
	}
	if isSame == nil && s.decoder != nil {
		isSame = newProbe(typeInfoOf(s.decoder), value)
	}

	members, opening, closing := membersOf(value), value[0], value[len(value)-1]
	var left []jsonMember
	for i, m := range members {
		replacedBy := func(with ...jsonMember) func() []byte {
			return func() []byte { return joinMembers(slices.Concat(members[:i], with, members[i+1:]), opening, closing) }
		}

		inner := s.elem
		if f := s.field(m.name); f != nil {
			inner = f.shape
		} else if s.isStruct && isSame != nil && !isSame(replacedBy()) {
			continue
		}

		var isSameWithin probe
		if isSame != nil {
			isSameWithin = func(part func() []byte) bool {
				return isSame(func() []byte { return replacedBy(jsonMember{key: m.key, value: part()})() })
			}
		}
		m.value = inner.withoutConsumed(m.value, isSameWithin)
		left = append(left, m)
	}
	return joinMembers(left, opening, closing)
}

// A probe reports whether a method yields the same value if a part of its JSON is replaced by the result of other. It
// calls other only while it has experiments left.
type probe func(other func() []byte) bool

func newProbe(ti *typeInfo, value []byte) probe {
	want, probes := reflect.New(ti.typ).Interface(), 0
	err := ti.unmarshal(value, want)
	return func(other func() []byte) bool {
		got := reflect.New(ti.typ).Interface()
		probes++
		return err == nil && (probes > maxProbes || ti.unmarshal(other(), got) == nil && reflect.DeepEqual(got, want))
	}
}
