package status

// This file has the answers with which operators browse a state: its tree, searches and sizes. Their JSON is the gateway's.

import "encoding/json"

// The verbs of a StateRequest for browsing. Each takes Path, Limit and After.
const (
	// ShowTree is answered with StateAnswer.Tree.
	ShowTree = "tree"

	// SearchState is answered with StateAnswer.Matches, for StateRequest.Text.
	SearchState = "search"

	// SampleSizes and CountSizes are answered with StateAnswer.Sizes. Only CountSizes has a cursor.
	SampleSizes = "sample-sizes"
	CountSizes  = "count-sizes"
)

// LongestSearch is the most bytes of StateRequest.Text.
const LongestSearch = 1024

// StateTree is a part of a state with a page of its children, at one moment.
type StateTree struct {
	Node     StateNode   `json:"node"`
	Children []StateNode `json:"children"`
	Next     string      `json:"next,omitempty"`  // StateRequest.After for the next page
	IsShape  bool        `json:"shape,omitempty"` // it has only fields, types and lengths
}

// StateNode describes a root, a field, an entry or an element.
type StateNode struct {
	Name string `json:"name"` // the last step of Path, such as `cart` or `["anna"]`
	Path string `json:"path"`
	Type string `json:"type,omitempty"`

	Length      *uint64 `json:"length,omitempty"` // of a collection, or the bytes of a text that IsCut
	HasChildren bool    `json:"has_children,omitempty"`
	IsEntry     bool    `json:"entry,omitempty"` // it lies in a collection from which it can be deleted
	IsHidden    bool    `json:"hidden,omitempty"`

	// A single value has Value, as in a StateValue. A struct has a Summary of its first fields, for people.
	Value   json.RawMessage `json:"value,omitempty"`
	IsCut   bool            `json:"cut,omitempty"` // Value is only the beginning of a text
	Summary string          `json:"summary,omitempty"`
}

// StateMatches is what one step of a search has found.
type StateMatches struct {
	Matches  []StateMatch `json:"matches"`
	Searched uint64       `json:"searched"` // values, in all steps so far

	// Next is StateRequest.After for the next step, and empty after the last one. That is Complete unless the search has
	// left out parts that lie too deep. Hidden values are never searched, and do not count against it.
	Next      string `json:"next,omitempty"`
	Complete  bool   `json:"complete"`
	HasHidden bool   `json:"hidden,omitempty"`
}

// StateMatch is a key or a value that has the text of a search.
type StateMatch struct {
	Path string `json:"path"`
	In   string `json:"in"`   // InKey or InValue
	Text string `json:"text"` // the match with its surroundings
}

// The values of StateMatch.In.
const (
	InKey   = "key"
	InValue = "value"
)

// StateSizes says how many bytes of content the fields below a path lead to.
type StateSizes struct {
	// Fields begins with the path itself. Each field is followed by those within it, the largest first.
	Fields []FieldSize `json:"fields"`
	More   bool        `json:"more,omitempty"` // smaller fields are not listed

	Counted   uint64 `json:"counted"`        // the values that the hub has read
	Next      string `json:"next,omitempty"` // StateRequest.After for the next step; until the last, Fields is empty
	HasHidden bool   `json:"hidden,omitempty"`
	IsRounded bool   `json:"rounded,omitempty"` // up to whole KiB, so that no size tells the length of a text
}

// FieldSize adds up a field of all values at one place. Its marks also hold for the fields around it.
type FieldSize struct {
	Path    string `json:"path"` // with [*] for all entries of a collection
	Name    string `json:"name"` // the end of Path, behind that of the field around it
	Level   int    `json:"level"`
	Type    string `json:"type,omitempty"`
	Bytes   uint64 `json:"bytes"`
	Entries uint64 `json:"entries,omitempty"` // of a collection

	IsHidden   bool `json:"hidden,omitempty"`      // it is not counted; this mark does not hold for the fields around it
	IsSampled  bool `json:"sampled,omitempty"`     // Bytes is an estimate
	IsPartial  bool `json:"partial,omitempty"`     // it leads to more, which is not counted
	MayOverlap bool `json:"may_overlap,omitempty"` // the sample cannot tell whether its objects are also counted elsewhere
}
