package space_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/space"
)

// A matchCase is a pattern with the number of entries that match it.
type matchCase struct {
	pattern space.Pattern
	want    int
}

// checkMatches writes entries as a script does, and counts the matches in a space of T.
func checkMatches[T any](t *testing.T, entries []string, cases []matchCase) {
	t.Helper()
	placements(t, func(t *testing.T, a, _ *distgear.Node) {
		for _, entry := range entries {
			_, err := space.New[json.RawMessage](a, "s").Write(t.Context(), json.RawMessage(entry))
			must(t, err)
		}
		for i, c := range cases {
			if got, err := space.New[T](a, "s").Count(t.Context(), c.pattern); got != c.want || err != nil {
				t.Errorf("case %d has %d matches, want %d: %v", i, got, c.want, err)
			}
		}
	})
}

func TestPattern_EmbedOption(t *testing.T) {
	t.Parallel()
	type address struct{ City string }
	type person struct {
		Name string
		Home address `json:",embed"`
	}
	checkMatches[person](t, []string{`{"Name":"a","City":"Vienna"}`, `{"Name":"b","City":"Graz"}`}, []matchCase{
		{space.Eq("City", "Vienna"), 1},
		{space.Like(person{Home: address{"Vienna"}}), 1},
		{mustParse(t, "city=Vienna"), 1},
	})
}

func TestPattern_EmbeddedMap(t *testing.T) {
	t.Parallel()
	type labelled struct {
		Owner string         `json:"o,omitempty"`
		Rest  map[string]int `json:",embed"`
	}
	checkMatches[labelled](t, []string{`{"o":"a","k":1}`, `{"K":1}`}, []matchCase{
		{space.Eq("Owner", "a"), 1},
		{space.Eq("o", ""), 1},
		{space.Eq("O", "a"), 1},
		{space.Eq("k", 1), 1},
	})
}

func TestPattern_CaseStrict(t *testing.T) {
	t.Parallel()
	type part struct {
		ID int `json:"id,case:strict"`
	}
	type whole struct {
		ID    int `json:"id,case:strict"`
		Name  string
		Parts []part
	}
	entries := []string{`{"id":1,"Name":"a","Parts":[{"id":1}]}`, `{"ID":1,"NAME":"a","Parts":[{"ID":1}]}`}
	checkMatches[whole](t, entries, []matchCase{
		{space.Eq("ID", 1), 1},
		{space.Eq("id", 0), 1},
		{space.Eq("Name", "a"), 2},
		{space.Eq("Parts.0.ID", 1), 1},
		{space.Like(whole{ID: 1}), 1},
		{mustParse(t, "id=1"), 1},
		{mustParse(t, "Id=1"), 1},
		{mustParse(t, "name=a"), 2},
		{mustParse(t, "parts.0.id=1"), 1},
	})
}

// version has AppendText, and no MarshalText.
type version struct{ Major, Minor int }

func (v version) AppendText(b []byte) ([]byte, error) {
	return fmt.Appendf(b, "%d.%d", v.Major, v.Minor), nil
}

func (v *version) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "%d.%d", &v.Major, &v.Minor)
	return err
}

func TestPattern_AppendText(t *testing.T) {
	t.Parallel()
	type release struct{ Version version }
	checkMatches[release](t, []string{`{"Version":"1.2"}`, `{"Version":"1.3"}`}, []matchCase{
		{space.Eq("Version", version{1, 2}), 1},
		{space.Like(release{version{1, 2}}), 1},
	})
}
