package protocol

import (
	"reflect"
	"testing"
)

func TestParseReport(t *testing.T) {
	want := Activity{
		Statements: []Statement{{Name: "f", Ran: []Share{{1, 2, 3}, {2, 1, 4}}, Goroutines: 2}},
		Locks:      []Lock{{Name: "mu"}},
		Progress:   Progress{[]Pool{{"f", "a.go:1", true, 1, 2, true, 3, 4}}, []Load{{"lion", 5, 6, 7}}},
	}
	body := want.Append(new(Usage).Append(nil))
	if _, got, ok := ParseReport(body); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %t", got, ok)
	}
	if _, _, ok := ParseReport(body[:len(body)-1]); ok {
		t.Error("a report that was cut off counts as complete")
	}
}
