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

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/woven/catalogue"
)

// mostDigits is the number of words in the largest big.Int that is shown as a number.
const mostDigits = 256

// unwrap returns the one field that a struct stands for, or the zero value.
func (v value) unwrap() value {
	switch name := v.Type.Name; {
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
	if target, ok := strings.CutPrefix(v.Type.Name, "sync/atomic.Pointer["); ok && word.exists() {
		word.Type = cmp.Or(v.catalogue.Defined("*"+strings.TrimSuffix(target, "]")), word.Type)
	}
	return word
}

// asLibraryValue returns what encoding/json should encode in place of v, or nil.
func (v value) asLibraryValue() any {
	switch v.Type.Name {
	case "sync/atomic.Bool":
		if word := v.field("v"); word.kind() == catalogue.Uint {
			return word.unsigned() != 0
		}
	case "time.Time":
		if v.field("wall").exists() && v.field("ext").exists() {
			return v.instant().Format(time.RFC3339Nano)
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

// instant returns a time.Time in UTC.
func (v value) instant() time.Time {
	return storedform.Time{Wall: v.field("wall").unsigned(), Ext: v.field("ext").number().Int()}.UTC()
}

// decodeAddress returns nil for a netip.Addr that is zero, or has a zone.
func (v value) decodeAddress() any {
	high, low, family := v.field("addr").field("hi"), v.field("addr").field("lo"), v.field("z").field("value")
	if !high.exists() || !low.exists() || !family.exists() {
		return nil
	}

	address, _ := netip.AddrFromSlice(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, high.unsigned()), low.unsigned()))
	switch v.catalogue.FactAt(family.leaf().Target).Name {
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
	name := strings.TrimPrefix(v.Type.Name, "*")
	return v.Node.Type.Kind == catalogue.Lock || name == "sync.Mutex" || name == "sync.RWMutex" || name == "sync.Cond"
}

// isList reports whether v is a list.List. Its elements are objects, and go by their IDs.
func (v value) isList() bool {
	return v.Type.Name == "container/list.List" && v.field("root").field("next").exists()
}

// elementAfter returns the element of a list that follows another or the root, or at the end the zero value.
func (v value) elementAfter(element value) value {
	return v.elementWithID(element.field("next").leaf().Target)
}

// elementWithID returns the zero value unless the object is an element of the list.
func (v value) elementWithID(id uint64) value {
	element := v.follow(storedform.ToObject(id), nil)
	if owner := element.field("list"); element.Type != v.field("root").Type || !owner.exists() || owner.elem() != v {
		return value{}
	}
	return element
}
