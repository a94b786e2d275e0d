package userjson_test

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/userjson"
)

func TestHugeExponents(t *testing.T) {
	for text, want := range map[string]string{
		"1e9223372036854775807":    "is not from",
		"10e9223372036854775807":   "is not from",
		"1e2147483647":             "is not from",
		"0.1e-9223372036854775808": "is not an integer",
	} {
		var n int64
		if err := userjson.Decode([]byte(text), &n); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
