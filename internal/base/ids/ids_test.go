package ids_test

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/ids"
)

func TestFault(t *testing.T) {
	for id, fine := range map[string]bool{
		"a": true, "order-7": true, "...": true, ".a": true, "münchen": true, strings.Repeat("x", 20): true,
		"": false, ".": false, "..": false, "a b": false, "a\u00a0b": true, "a\x00": false, "a\x1b[2J": false, "a\u0085": false, "\xff": false, "a/b": false, "a:b": false, strings.Repeat("x", 21): false,
	} {
		if err := ids.Check("ID", id, 20, ":/"); (err == nil) != fine {
			t.Errorf("%q: %v", id, err)
		}
	}
}
