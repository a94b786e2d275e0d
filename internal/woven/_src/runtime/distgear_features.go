package runtime

// This file lets the processes of a run use the same features of their processors. Shared objects
// depend on them: the key schedule of AES has two forms, and so has Go's hash function. A library
// that has found a feature at home uses it in every process, since its variables are shared.

import (
	"internal/stringslite"
	_ "unsafe" // for linkname
)

// DGFeatures is a set, with a bit for each element of dgFeatures.
type DGFeatures uint64

var _ [64 - len(dgFeatures)]struct{}

// dgAgreeOnFeatures is defined by package member, as data: no package is initialised at its call.
//
//go:linkname dgAgreeOnFeatures
var dgAgreeOnFeatures func(link int32)

// DGOwnFeatures returns what this processor has, without what GODEBUG turns off.
func DGOwnFeatures() (own DGFeatures) {
	for i, feature := range &dgFeatures {
		if feature.isPresent() && !dgIsTurnedOff(feature.name) {
			own |= 1 << i
		}
	}
	return own
}

func dgIsTurnedOff(name string) (off bool) {
	for rest := gogetenv("GODEBUG"); rest != ""; {
		var field string
		field, rest, _ = stringslite.Cut(rest, ",")
		if key, value, _ := stringslite.Cut(field, "="); key == "cpu.all" || key == "cpu."+name {
			off = value == "off"
		}
	}
	return off
}

// Names returns the names of the features, as GODEBUG has them.
func (set DGFeatures) Names() (names []string) {
	for i, feature := range &dgFeatures {
		if set&(1<<i) != 0 {
			names = append(names, feature.name)
		}
	}
	return names
}
