package statedump

// This file has the first line. It has the whole catalogue and all roots, so a filter of lines cannot lose a part of them.

import (
	"slices"
	"time"

	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// formName is the value of the member "distgear", by which the first line is known.
const formName = "state"

type header struct {
	Form      string    `json:"distgear"`
	Version   int       `json:"version"`
	Name      anyText   `json:"name"`
	At        time.Time `json:"at"`
	Copies    uint32    `json:"copies"`       // the greatest number that a copy has had
	Clock     uint64    `json:"clock,string"` // the latest of any copy
	Roots     []root    `json:"roots"`
	Catalogue []entry   `json:"catalogue"`
}

type root struct {
	Path       anyText `json:"path"`
	ID         uint32  `json:"id,omitempty"` // 0: the program has replaced the object
	Type       anyText `json:"type,omitempty"`
	IsVariable bool    `json:"variable,omitempty"`
	Record     []byte  `json:"record,omitempty"`
}

// An entry defines a type, or states a fact.
type entry struct {
	Type    anyText      `json:"type,omitempty"`
	Kind    string       `json:"kind,omitempty"`
	Size    uint64       `json:"size,omitempty"`
	Key     anyText      `json:"key,omitempty"`
	Elem    anyText      `json:"elem,omitempty"`
	Foreign bool         `json:"foreign,omitempty"`
	Fields  []entryField `json:"fields,omitempty"`

	Fact  string  `json:"fact,omitempty"`
	Name  anyText `json:"name,omitempty"`
	Value anyText `json:"value,omitempty"`
}

type entryField struct {
	Name anyText `json:"name"`
	Type anyText `json:"type,omitempty"`
}

// kindNames and subjectNames are by the stored numbers.
func kindNames() []string {
	return []string{
		"", "bool", "int", "uint", "float", "complex", "counter", "tickets", "string", "slice", "interface", "pointer", "map", "chan",
		"func", "weak", "lock", "array", "struct",
	}
}

func subjectNames() []string {
	return []string{"", "root", "variable", "function", "needed", "key", "pinned", "build", "dropped", "leading", "outgrown"}
}

// readEntry reads an entry that the catalogue has accepted.
func readEntry(encoded []byte) entry {
	r := protocol.Reader{Rest: encoded}
	text := func() anyText { return anyText(r.Text()) }
	if subject := r.Uint(); subject != 0 {
		return entry{Fact: subjectNames()[subject], Name: text(), Value: text()}
	}

	e := entry{Type: text(), Kind: kindNames()[r.Uint()], Size: r.Uint(), Key: text(), Elem: text(), Foreign: r.Uint() != 0}
	for len(r.Rest) > 0 {
		e.Fields = append(e.Fields, entryField{text(), text()})
	}
	return e
}

// encode undoes readEntry. An unknown kind or subject gives an entry that the catalogue refuses.
func (e *entry) encode() string {
	if e.Fact != "" {
		return catalogue.Fact{Subject: catalogue.Subject(slices.Index(subjectNames(), e.Fact)), Name: string(e.Name), Value: string(e.Value)}.Entry()
	}

	d := catalogue.Definition{
		Name: string(e.Type), Kind: catalogue.Kind(slices.Index(kindNames(), e.Kind)), Size: e.Size,
		Key: string(e.Key), Elem: string(e.Elem), Foreign: e.Foreign,
	}
	for _, f := range e.Fields {
		d.Fields = append(d.Fields, catalogue.Field{Name: string(f.Name), Type: string(f.Type)})
	}
	return d.Entry()
}

// anyText is a string that keeps its bytes in JSON, also if they are not UTF-8.
type anyText string

// MarshalJSON implements json.Marshaler.
func (t anyText) MarshalJSON() ([]byte, error) { return appendText(nil, []byte(t), false), nil }

// UnmarshalJSON implements json.Unmarshaler.
func (t *anyText) UnmarshalJSON(raw []byte) error {
	return catch(func() { *t = anyText(parseText(raw)) })
}
