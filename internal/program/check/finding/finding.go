// Package finding defines what the rules of package check report. docs/reference/findings.md explains each code.
package finding

import (
	"cmp"
	"go/types"
	"slices"
)

// Kind classifies a Finding.
type Kind string

// The kinds of findings. Each go statement has one of the first two.
const (
	Travels Kind = "travels" // no rule keeps the goroutines at home; whether they travel is decided at run time
	Home    Kind = "home"    // the goroutines stay in the process that starts them
	Differs Kind = "differs" // each process has its own value
	Luck    Kind = "luck"    // right only by luck of scheduling
	Refused Kind = "refused" // the program is not built, or ends there
	Unused  Kind = "unused"  // an entry of a setting matches nothing; it has no place
)

// The kinds of findings about copies, beside Differs, Luck and Refused. Each root and each field of
// the spine has one of the first two.
const (
	Shared Kind = "shared"
	Own    Kind = "own"
	Root   Kind = "root"  // a suggestion for the setting roots
	Wrong  Kind = "wrong" // right in one process, and wrong as copies; also a slip in a durable handler
	Lost   Kind = "lost"  // right until a copy is killed, or another takes over

	Accepted Kind = "accepted" // the setting accept lists the finding
)

// Finding is one remark on a place in the source, or on a setting.
type Finding struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Column int    `json:"column"`
	Kind   Kind   `json:"kind"`
	Code   string `json:"code"` // names the rule, for programs that filter
	What   string `json:"what"`
	Do     string `json:"do,omitempty"`   // the remedy
	Name   string `json:"name,omitempty"` // of copies: the variable, field or function, as the settings name it

	Survival *Survival `json:"survival,omitempty"` // of the kind Travels

	Variable *types.Var `json:"-"` // of copies: what the finding is about, or what its remedy would share

	IsInOwnCode bool `json:"-"` // of a refused entry of inherit: the user can change that line
}

// IsFault reports whether the finding makes `distgear check` fail.
func (f Finding) IsFault() bool { return slices.Contains([]Kind{Refused, Wrong, Lost, Luck}, f.Kind) }

// IsVerdict reports whether the finding only says who has a root or a field.
func (f Finding) IsVerdict() bool { return f.Kind == Shared || f.Kind == Own }

// Sort sorts by place and drops repetitions: several go statements may lead a rule to the same place.
func Sort(findings []Finding) []Finding {
	compare := func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.File, b.File), a.Line-b.Line, a.Column-b.Column, cmp.Compare(a.Code, b.Code), cmp.Compare(a.Name, b.Name))
	}
	slices.SortStableFunc(findings, compare)
	return slices.CompactFunc(findings, func(a, b Finding) bool { return compare(a, b) == 0 })
}

// RefusesBuild reports whether the finding stops `distgear build`. Settings that earlier releases could read never do.
func (f Finding) RefusesBuild() bool {
	return f.Kind == Refused && slices.Contains([]string{"unsafe-restart", "unsafe-heir", "registration-gap"}, f.Code)
}

// Survival says what would become of the goroutines of a go statement if their member were lost.
type Survival struct {
	Verdict Verdict  `json:"verdict"`
	Reasons []Reason `json:"reasons,omitempty"` // the nearest of each sort
}

// Verdict sums up a Survival.
type Verdict string

// The verdicts.
const (
	Survives Verdict = "survives" // unless checkpoints cost too much, which only a run can show
	Exposed  Verdict = "exposed"  // at some times, a loss would end the program
	Unknown  Verdict = "unknown"  // the function of the go statement was not found
)

// Reason is one ground of a Verdict. One that comes from the settings has no place.
type Reason struct {
	File string `json:"file,omitempty"`
	Line int    `json:"line,omitempty"`
	Code string `json:"code"`
	What string `json:"what"` // a sentence about the goroutine, without its subject
}
