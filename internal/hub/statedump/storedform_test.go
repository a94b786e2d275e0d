package statedump

// These tests have keys and values that package stateview must treat in the same way.

import (
	"fmt"
	"strings"
	"testing"
)

const fileStart = `{"distgear":"state","version":1,`

// expectRoundTrip imports a file, whose export must have a text and survive another import.
func expectRoundTrip(t *testing.T, file, want string) {
	t.Helper()
	exported := imported(t, file).export(t, func() {})
	if !strings.Contains(exported, want) {
		t.Errorf("the export lacks %s:\n%.2000s", want, exported[strings.Index(exported, "\n"):])
	}
	expectLines(t, imported(t, fileStart+exported).export(t, func() {}), exported)
}

// withSeats returns the shop with a map whose keys have the field row and another. compared is the fact about them.
func withSeats(t *testing.T, other, compared, entry string) string {
	types := `{"type":"main.seat","kind":"struct","fields":[{"name":"row","type":"uint8"},` + other + `]},` +
		`{"type":"map[main.seat]int","kind":"map","key":"main.seat","elem":"int"},{"fact":"key","name":"main.seat","value":"` + compared + `"}`
	return withField(t, types, "map[main.seat]int", `"added":[`+entry+`]`)
}

func TestImport_AKeyWithAFieldOfEachCopyNeedsItsIdentity(t *testing.T) {
	withEntry := func(entry string) string { return withSeats(t, `{"name":"log"}`, "{log row}", entry) }
	if got := expectFault(t, withEntry(`{"key":{"row":7},"value":1}`)); !strings.Contains(got, `needs the "identity"`) {
		t.Errorf("got %q", got)
	}
	for _, entry := range []string{`{"key":{"row":7},"again":2,"value":1}`, `{"key":{"row":7},"identity":"00070201","value":1}`} {
		expectRoundTrip(t, withEntry(entry), entry)
	}
}

func TestImport_AKeyLacksTheFieldsThatWereDropped(t *testing.T) {
	const key = `{"key":{"row":7,"former":0},`
	file := withSeats(t, `{"name":"former","type":"int"}`, "{row}", key+`"value":1}`)
	expectRoundTrip(t, file, key+`"identity":"0007","value":1}`)
}

// Package reflect makes such an interface for an element of an array that another interface holds.
func TestExport_AKeyWhoseInterfacePointsIntoAnObject(t *testing.T) {
	file := strings.NewReplacer(
		`{"key":{"$type":"int","$value":7},`, `{"key":{"$type":"int","$value":{"$ref":4,"$at":1,"$of":"[4]int"}},"identity":"00210a00000000000000",`,
		"[10,20,", "[10,10,",
	).Replace(shopFile(t))
	expectRoundTrip(t, file, `"identity":"00210a00000000000000"`)
}

// An edit can make the first element of such a map.
func TestExport_AMapOfArraysThatTheCatalogueLacks(t *testing.T) {
	const types, added = `{"type":"map[string][2]int","kind":"map","key":"string","elem":"[2]int"}`, `"added":{"a":[1,2]}`
	expectRoundTrip(t, withField(t, types, "map[string][2]int", added), added)
}

func TestImport_APartMayBeginWithinAWord(t *testing.T) {
	const length = 2 * longInRow
	parts := fmt.Sprintf(`{"id":8,"type":"[%d]uint8"}{"in":8,"from":0,"values":"abc","to":3}{"in":8,"from":3,"values":"def","zeroes":%d,"to":%[1]d}`, length, length-6)
	file := strings.NewReplacer(
		`{"$base64":"AAE="},"raw$spare":6`, fmt.Sprintf(`{"$ref":8,"$of":"[%d]uint8","$len":6,"$cap":6}`, length),
		`{"end"`, parts+`{"end"`,
	).Replace(shopFile(t))
	expectRoundTrip(t, file, `"raw":"abcdef"`)
}
