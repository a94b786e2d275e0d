package protocol

import (
	"reflect"
	"testing"
)

func TestProgress_IsAnOptionalEndOfAReport(t *testing.T) {
	want := Activity{Locks: []Lock{{Name: "mu"}}}
	body := want.Append(new(Usage).Append(nil))
	if _, got, ok := ParseReport(body[:len(body)-2]); !ok || !reflect.DeepEqual(got, want) { // without the two empty lists
		t.Errorf("the report of an earlier release: %+v, %t", got, ok)
	}

	want.Progress = Progress{[]Pool{{"f", "a.go:1", true, 1, 2, true, 3, 4}}, []Load{{"lion", 5, 6, 7}}}
	body = want.Append(new(Usage).Append(nil))
	if _, got, ok := ParseReport(body); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %t", got, ok)
	}
	if _, _, ok := ParseReport(body[:len(body)-1]); ok {
		t.Error("a report that was cut off counts as complete")
	}
}
