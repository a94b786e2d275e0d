package stateview

// This file knows the fields of some types of the standard library. Where a release of Go has others, the value is
// shown as the struct that it is.

import (
	"cmp"
	"encoding/binary"
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// mostDigits is the number of words in the largest big.Int that is shown as a number.
const mostDigits = 256

// unwrap returns the one field that a struct stands for, or the zero value.
func (v value) unwrap() value {
	switch name := v.typ.Name; {
	case strings.HasPrefix(name, "sync/atomic.") && name != "sync/atomic.Bool":
		return v.atomicValue()
	case name == "sync.Map":
		return v.field("dg").field("entries")
	case name == "strings.Builder":
		return v.field("buf")
	case name == "container/list.Element":
		return v.field("Value")
	}
	return value{}
}

// atomicValue gives the word of an atomic.Pointer its type, which only the name of the struct has.
func (v value) atomicValue() value {
	word := v.field("v")
	if target, ok := strings.CutPrefix(v.typ.Name, "sync/atomic.Pointer["); ok && word.exists() {
		word.typ = cmp.Or(v.catalogue.Type("*"+strings.TrimSuffix(target, "]")), word.typ)
	}
	return word
}

// asLibraryValue returns what encoding/json should encode in place of v, or nil.
func (v value) asLibraryValue() any {
	switch v.typ.Name {
	case "sync/atomic.Bool":
		if word := v.field("v"); word.kind() == catalogue.Uint {
			return word.unsigned() != 0
		}
	case "time.Time":
		if wall, ext := v.field("wall"), v.field("ext"); wall.exists() && ext.exists() {
			return decodeTime(wall.unsigned(), ext.signed()).Format(time.RFC3339Nano)
		}
	case "net.IP":
		if s, _ := v.sequence(); s.bytes != nil && (s.length == 4 || s.length == 16) {
			address, _ := netip.AddrFromSlice(s.bytes(0, s.length))
			return address.Unmap()
		}
	case "net/netip.Addr":
		return v.decodeAddress()
	case "math/big.Int":
		if digits, _ := v.field("abs").sequence(); v.field("neg").exists() && digits.length <= mostDigits && digits.at != nil {
			return decodeBigInt(digits, v.field("neg").unsigned() != 0)
		}
	}
	return nil
}

// decodeTime returns the time in UTC, because the local zone is each copy's own.
func decodeTime(wall uint64, seconds int64) time.Time {
	const nanosecondBits = 30

	year := 1
	if hasMonotonic := wall>>63 != 0; hasMonotonic {
		year, seconds = 1885, int64(wall<<1>>(nanosecondBits+1))
	}
	return time.Unix(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).Unix()+seconds, int64(wall&(1<<nanosecondBits-1))).UTC()
}

// decodeAddress returns nil for a netip.Addr that is zero, or has a zone.
func (v value) decodeAddress() any {
	high, low, family := v.field("addr").field("hi"), v.field("addr").field("lo"), v.field("z").field("value")
	if !high.exists() || !low.exists() || !family.exists() {
		return nil
	}

	address, _ := netip.AddrFromSlice(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, high.unsigned()), low.unsigned()))
	switch v.catalogue.FactAt(family.leaf().target).Name {
	case "net/netip.z4":
		return address.Unmap()
	case "net/netip.z6noz":
		return address
	}
	return nil
}

func decodeBigInt(digits sequence, isNegative bool) *big.Int {
	bytes := digits.at(0).bytesFrom(0, digits.length*wordSize)
	slices.Reverse(bytes)

	n := new(big.Int).SetBytes(bytes)
	if isNegative {
		n.Neg(n)
	}
	return n
}

// onlySynchronizes reports whether a field has nothing to show.
func (v value) onlySynchronizes() bool {
	name := strings.TrimPrefix(v.typ.Name, "*")
	return v.node.Type.Kind == catalogue.Lock || name == "sync.Mutex" || name == "sync.RWMutex" || name == "sync.Cond"
}

// isList reports whether v is a list.List. Its elements are objects, and go by their IDs.
func (v value) isList() bool {
	return v.typ.Name == "container/list.List" && v.field("root").field("next").exists()
}

// elementAfter returns the element of a list that follows another or the root, or at the end the zero value.
func (v value) elementAfter(element value) value {
	return v.elementWithID(element.field("next").leaf().target)
}

// elementWithID returns the zero value unless the object is an element of the list.
func (v value) elementWithID(id uint64) value {
	element := v.follow(pointer{to: protocol.ToObject, target: id}, nil)
	if owner := element.field("list"); element.typ != v.field("root").typ || !owner.exists() || owner.elem() != v {
		return value{}
	}
	return element
}
