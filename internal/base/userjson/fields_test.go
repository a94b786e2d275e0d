package userjson_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/base/userjson"
)

// encoding/json ignores the option "string" unless the field is a scalar or points to one.
func TestStringOptionOnlyForScalars(t *testing.T) {
	//nolint:staticcheck // the misplaced options are the subject
	type value struct {
		IDs   []int64   `json:"ids,string"`
		At    time.Time `json:"at,string"`
		Count *int      `json:"count,string"`
	}
	want := value{[]int64{1, 2}, time.Unix(1e9, 0).UTC(), new(3)}
	text, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}

	var got value
	if err := userjson.Decode(text, &got); err != nil || !equal(got, want) {
		t.Errorf("%s: got %+v, %v", text, got, err)
	}
}
