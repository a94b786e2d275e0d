package userjson_test

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/userjson"
)

// Leading white space must not be taken for a part of the mark.
func TestInputAfterBlankLine(t *testing.T) {
	for _, blank := range []string{"\n", "\r\n", "\r\r\n", "\t\r\n", "\xef\xbb\xbf\r\n"} {
		for _, lenient := range []bool{false, true} {
			var got struct {
				N int `json:"n,omitempty"`
			}
			decode := func(text string) error {
				input, err := userjson.Input([]byte(blank+text), lenient)
				if err != nil {
					t.Fatal(err)
				}
				return userjson.DecodeInput(input, &got)
			}

			if err := decode(`{"n":7}`); err != nil || got.N != 7 {
				t.Errorf("after %q, lenient %v: got %d, %v; want 7", blank, lenient, got.N, err)
			}
			if err := decode(`{"n":true}`); err == nil || !strings.Contains(err.Error(), "line 2, column 6") {
				t.Errorf("after %q, lenient %v: got %v; want a fault at line 2, column 6", blank, lenient, err)
			}
		}
	}
}
